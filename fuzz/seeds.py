"""Writes small valid inputs for the targets into corpus/."""

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from struct import pack

ROOT = Path(__file__).resolve().parent.parent
VIDEO = "-f lavfi -i color=s=16x16:d=0.1"
AUDIO = "-f lavfi -i anullsrc=r=8000:cl=mono:d=0.1"
TAGS = "-metadata title=secret -metadata location=+1+2/"
RECORDINGS = {
    "mp4/plain.mp4": f"{VIDEO} {AUDIO} -c:v libx264 -bsf:v filter_units=remove_types=6",
    "mp4/fragmented.mp4": f"{AUDIO} -movflags frag_keyframe+empty_moov",
    "mp4/timecode.mov": f"{VIDEO} -c:v mpeg4 -timecode 00:00:00:00",
    "mp4/audio.m4a": AUDIO,
    "webm/plain.webm": f"{VIDEO} {AUDIO} -c:v libvpx -c:a libopus -aspect 2",
    "webm/live.webm": f"{VIDEO} -c:v libvpx -live 1",
    "mp3/tagged.mp3": f"{AUDIO} -write_id3v1 1",
    "mp3/bare.mp3": f"{AUDIO} -ar 44100 -b:a 32k -id3v2_version 0",
}
MESSAGES = {
    "client": "client_frame",
    "ClientFrame": "client_frame",
    "feed": "feed_frame",
    "heartbeat": "heartbeat",
    "hello": "peer_hello",
    "peer": "peer_message",
    "server": "server_frame",
}
# In the order of `ListKind`.
LISTS = [
    'Account address,Show boosts,Notify on new posts,Languages\nben@old.example,false,true,"en, de"\n',
    "ben@old.example\n'@cat\n",
    "sep=;\r\nAccount address;Hide notifications\r\nben@old.example;WAHR\r\n",
    "Café\tben@old.example\n",
    "https://old.example/@ben/1\n",
]


def path(name: str) -> Path:
    """The path of a seed, in a folder that exists."""
    seed = Path(__file__).parent / "corpus" / name
    seed.parent.mkdir(parents=True, exist_ok=True)
    return seed


def box(kind: str, *parts: bytes) -> bytes:
    """A box of the ISO base media file format."""
    body = b"".join(parts)
    return pack(">I", 8 + len(body)) + kind.encode() + body


def heif(codec: str) -> bytes:
    """A cropped grid (item 1) of two tiles (2 and 3) with transparency (4). The frames cannot be decoded."""
    properties = box(
        "ipco",
        box("ispe", pack(">3I", 0, 32, 16)),
        box("clap", pack(">8I", 30, 1, 14, 1, 0, 1, 0, 1)),
        box(codec, bytes(21), pack(">3B3H", 3, 1, 32, 1, 2, 7)),
        box("colr", b"nclx", bytes(7)),
        box("auxC", bytes(4), b"urn:mpeg:hevc:2015:auxid:1\0"),
    )
    uses = [pack(">H3B", item, 2, *pair) for item, pair in enumerate([(1, 2), (3, 4), (3, 4), (3, 5)], 1)]
    places = [pack(">4H2I", item, 1, 0, 1, 0 if item == 1 else 8, 8) for item in range(1, 5)]
    return box("ftyp", b"heic") + box(
        "meta",
        bytes(4),
        box("pitm", pack(">IH", 0, 1)),
        box("iprp", properties, box("ipma", pack(">2I", 0, 4), *uses)),
        box("iref", bytes(4), box("dimg", pack(">4H", 1, 2, 2, 3)), box("auxl", pack(">3H", 4, 1, 1))),
        box("iloc", pack(">I2H", 1 << 24, 0x4400, 4), *places),
        box("idat", pack(">4B2HI", 0, 0, 0, 1, 32, 16, 4), b"tile"),
    )


def archives() -> list[list[object]]:
    """The files of some Twitter archives, in the order that the target expects."""
    text = "@ben hi &amp; #café @cat@far.example https://t.co/a…"
    tweet = {"id_str": "2", "created_at": "Wed Oct 10 20:19:24 +0000 2018", "full_text": text}
    link = {"url": "https://t.co/a", "expanded_url": "https://x.example/@dan"}
    video = {"url": "https://t.co/a", "video_info": {"variants": [{"url": "https://x.example/v.mp4?a"}]}}
    note = {"createdAt": "2018-10-10T20:19:24.000Z", "core": {"text": text + " more", "urls": [link]}}
    edited = {"edit_info": {"initial": {"editTweetIds": ["1", "2"]}}, "in_reply_to_status_id_str": "1"}
    profile = {"description": {"bio": text}, "avatarMediaUrl": "https://x.example/a.jpg"}
    return [
        [[{"tweet": tweet | {"entities": {"urls": [link]}, "lang": "en"}}]],
        [[tweet | {"extended_entities": {"media": [video]}, "created_at": "2018-10-10 20:19:24 +0000"}]],
        [[tweet], [{"noteTweet": note}]],
        [[tweet | edited], [], [{"id_str": "2"}]],
        [[], [], [], [{"account": {"accountId": "1"}, "profile": profile}]],
    ]


def recorded() -> Iterator[tuple[str, bytes]]:
    """Targets with inputs from the recorded messages and rows in tests/formats."""
    for file in sorted(ROOT.glob("tests/formats/wire-*.txt")):
        for kind, data in re.findall(r"^(\w+).* ([0-9a-f]+)$", file.read_text(), re.MULTILINE):
            if kind in MESSAGES:
                yield MESSAGES[kind], bytes.fromhex(data)
    for file in sorted(ROOT.glob("tests/formats/disk-*.txt")):
        for table, *row in re.findall(r"^(Log|Requests) ([0-9a-f]+) ([0-9a-f]+)$", file.read_text(), re.MULTILINE):
            key, value = map(bytes.fromhex, row)
            if table == "Log":
                yield "entry", value
            else:
                # A chunk with one request. Its key is the request's id, a zero byte and the user's id.
                yield "snapshot", b"\0\1" + key[-16:] + bytes([len(key) - 17]) + key[:-17] + value


def activities() -> list[dict[str, object]]:
    """One ActivityPub document of each common kind."""
    ann = "https://far.example/ann"
    note = {"id": f"{ann}/1", "type": "Note", "attributedTo": ann, "to": ["as:Public"], "content": "<p>Hi<br></p>"}
    return [
        note,
        {"id": f"{ann}/2", "type": "Create", "actor": ann, "object": note},
        {"id": f"{ann}/outbox", "type": "OrderedCollection", "orderedItems": [note]},
        {"id": ann, "type": "Person", "preferredUsername": "ann", "inbox": f"{ann}/inbox", "summary": "<b>Ann</b>"},
    ]


def main() -> None:
    """Writes all seeds."""
    for name, arguments in RECORDINGS.items():
        if not path(name).exists():
            subprocess.run([*f"ffmpeg -nostdin -v error {arguments} {TAGS}".split(), path(name)], check=True)
    for codec in ["hvcC", "av1C"]:
        path(f"heif/{codec}").write_bytes(heif(codec))
    for kind, content in enumerate(LISTS):
        for encoding in ["utf-8", "utf-16", "cp1252"]:
            path(f"csv/{kind}-{encoding}").write_bytes(bytes([kind]) + content.encode(encoding))
    for number, files in enumerate(archives()):
        parts = [b"part0 = " + json.dumps(file, ensure_ascii=False).encode() for file in files]
        path(f"tweets/{number}").write_bytes(b"\0".join(parts))
    for number, (target, data) in enumerate(recorded()):
        path(f"{target}/{number}").write_bytes(data)
    for number, document in enumerate(activities()):
        path(f"activity/{number}").write_text(json.dumps(document))
    for name in ["lenss.toml", "spread.toml"]:
        path(f"topology/{name}").write_bytes((ROOT / "topology" / name).read_bytes())
    # One row as eight literal bytes, and a block with that group. The target adds the checksums.
    group = pack("<IBIH", 8, 7, 1, 1) + b"kv"
    path("packed/group").write_bytes(group)
    path("packed/block").write_bytes(pack("<H2B", 3, len(group), 1) + b"k" + group)
    path("packed/rows").write_bytes(b"".join(b"\3k%03d a value 0123456789abcdef\n" % row for row in range(12)))


if __name__ == "__main__":
    main()
