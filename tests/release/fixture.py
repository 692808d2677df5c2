"""The text form of files in tests/formats.

`file NAME SIZE` starts a binary file, whose lines are an offset and hexadecimal bytes; all other bytes are zero.
`text NAME` starts a text file. The lines of a file begin with a space.
`xz NAME` starts a compressed file in Base64. Only sites have those, and tests/it/data/released.rs does not read them.
"""

import base64
import lzma
import re
import struct
import zlib


def pack(folder, binary, texts, compress=False):
    """Yields the lines for some paths below a folder."""
    # LMDB makes its lock file again.
    for path in (path for path in binary if path.is_file() and path.name != "lock.mdb"):
        content = path.read_bytes()
        if compress:
            yield f"xz {path.relative_to(folder)}"
            yield from (f" {line}" for line in base64.encodebytes(lzma.compress(content)).decode().splitlines())
            continue
        yield f"file {path.relative_to(folder)} {len(content)}"
        for run in re.finditer(rb"[^\0](?:.{0,126}[^\0])?", content, re.DOTALL):
            yield f" {run.start()} {run.group().hex()}"
    for path in texts:
        yield f"text {path.relative_to(folder)}"
        yield from (f" {line}" for line in path.read_text().splitlines())


def unpack(text, folder):
    for kind, name, size, lines in re.findall(r"^(file|text|xz) (\S+) ?(\d*)\n((?: .*\n)*)", text, re.MULTILINE):
        if kind == "xz":
            content = lzma.decompress(base64.b64decode(lines))
        elif kind == "text":
            content = "".join(f"{line[1:]}\n" for line in lines.splitlines()).encode()
        else:
            content = bytearray(int(size))
            for line in lines.splitlines():
                offset, digits = line.split()
                content[int(offset) : int(offset) + len(digits) // 2] = bytes.fromhex(digits)
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)


def png(width: int, height: int) -> bytes:
    """A black picture."""
    header = struct.pack(">IIBBBBB", width, height, 8, 0, 0, 0, 0)
    chunks = [b"IHDR" + header, b"IDAT" + zlib.compress(bytes((width + 1) * height)), b"IEND"]
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk)) for chunk in chunks
    )
