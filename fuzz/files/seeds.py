"""Writes small valid inputs for each target into corpus/."""

import json
import subprocess
from pathlib import Path
from struct import pack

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


if __name__ == "__main__":
    main()
