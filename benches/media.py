#!/usr/bin/env python3
"""Measures pictures on the reference cluster, next to vipsthumbnail and nginx.

Usage: benches/media.py target/dist/gaggle [pictures] [serving]

It needs curl, ffmpeg, nginx, vipsthumbnail and wrk, and uses free ports and a temporary folder.
"""

import json
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from servers import Cluster, free_ports, is_listening, run, start_cluster, wait_until

PARTS = ["pictures", "serving"]
PHOTOS = 7
WRK_ROUNDS = 3
# Anonymous requests are limited per address, so the load names many addresses through a declared proxy.
WRK_SCRIPT = """
requests, n = {}, 0
init = function()
  for i = 1, 4096 do
    requests[i] = wrk.format(nil, nil, {["X-Forwarded-For"] = "10.0." .. math.floor(i / 256) .. "." .. i % 256})
  end
end
request = function()
  n = n + 1
  return requests[n % #requests + 1]
end
"""
# One worker, because a gateway has one thread. The rest is Debian's configuration, without the access log.
NGINX = """
daemon off; master_process off; worker_processes 1; pid nginx.pid;
events {}
http {
  access_log off; sendfile on; tcp_nopush on; keepalive_requests 1000000;
  client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
  server { listen 127.0.0.1:PORT; root .; }
}
"""


def upload_file(cluster: Cluster, token: str, file: Path) -> dict[str, Any]:
    """Returns when the file is processed and synced on two hosts. It has no `id` if the upload was rejected."""
    url = f"http://127.0.0.1:{cluster.port}/api/v1/media"
    return json.loads(run("curl", "-sS", "-H", f"Authorization: Bearer {token}", "-F", f"file=@{file}", url))


def ffmpeg(arguments: str, output: Path) -> Path:
    run("ffmpeg", "-nostdin", "-v", "error", "-y", *arguments.split(), output)
    return output


def seconds(work: Callable[..., object], *arguments: object) -> float:
    start = time.perf_counter()
    work(*arguments)
    return time.perf_counter() - start


def accepted(media: dict[str, Any]) -> dict[str, Any]:
    if "id" not in media:
        sys.exit(f"an upload was rejected: {media}")
    return media


def make_photos(folder: Path) -> list[Path]:
    """Different 12-megapixel pictures, with enough detail to be as large as a phone's."""
    source = "-f lavfi -i testsrc2=s=1000x750,noise=c0s=30:c0f=t,scale=4000:3000,noise=c0s=6:c0f=t"
    ffmpeg(f"{source} -frames:v {PHOTOS + 1} -pix_fmt yuvj420p -q:v 3", folder / "photo%d.jpg")
    return sorted(folder.glob("photo*.jpg"))


def measure_pictures(cluster: Cluster, token: str, photos: list[Path], meta: dict[str, Any]) -> None:
    sizes = [f"{meta[name]['width']}x{meta[name]['height']}" for name in ["original", "small"]]

    def vips(photo: Path) -> None:
        for size in sizes:
            run("vipsthumbnail", photo, "--size", size, "-o", f"{cluster.folder}/{size}.jpg[Q=85,strip]")

    def upload(photo: Path) -> None:
        accepted(upload_file(cluster, token, photo))

    pairs = [(seconds(upload, photo), seconds(vips, photo)) for photo in photos]
    ours, theirs = (statistics.median(times) * 1000 for times in zip(*pairs, strict=True))
    print(f"12-megapixel JPEG of {photos[0].stat().st_size / 1e6:.1f} MB to {' and '.join(sizes)}:", end=" ")
    print(f"upload {ours:.0f} ms, vipsthumbnail {theirs:.0f} ms, ratio {ours / theirs:.2f} (target: at most 1.5)")


def requests_per_second(script: Path, url: str) -> float:
    output = run("wrk", "-t1", "-c32", "-d2s", "-s", script, url)
    rate = re.search(r"Requests/sec:\s+([\d.]+)", output)
    if not rate or "Non-2xx" in output or "Socket errors" in output:
        sys.exit(f"some requests failed:\n{output}")
    return float(rate[1])


def measure_serving(cluster: Cluster, token: str, media: dict[str, Any]) -> None:
    cluster.request("/api/v1/statuses", {"media_ids[]": media["id"]}, token)
    folder, [port] = cluster.folder / "nginx", free_ports(1)
    folder.mkdir()
    (folder / "nginx.conf").write_text(NGINX.replace("PORT", str(port)))
    script = folder / "wrk.lua"
    script.write_text(WRK_SCRIPT)
    with subprocess.Popen(["nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr"]) as nginx:
        try:
            wait_until("nginx", lambda: is_listening(port))
            for name, key in [("picture", "url"), ("preview", "preview_url")]:
                url = media[key].replace("https://bench.example", f"http://127.0.0.1:{cluster.port}")
                size = (folder / name).write_bytes(urllib.request.urlopen(url).read())
                urls = [url, f"http://127.0.0.1:{port}/{name}"]
                rounds = [[requests_per_second(script, url) for url in urls] for _ in range(WRK_ROUNDS)]
                ours, theirs = (statistics.median(rates) for rates in zip(*rounds, strict=True))
                print(f"serving a {name} of {size / 1000:.0f} kB: {ours:.0f}/s, nginx {theirs:.0f}/s,", end=" ")
                print(f"ratio {ours / theirs:.2f} (target: at least 0.7)")
        finally:
            nginx.terminate()


def main() -> None:
    parts = sys.argv[2:] or PARTS
    tools = ["curl", "ffmpeg", "nginx", "vipsthumbnail", "wrk"]
    if len(sys.argv) < 2 or not set(parts) <= set(PARTS) or not all(map(shutil.which, tools)):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as name, start_cluster(Path(sys.argv[1]).resolve(), Path(name)) as cluster:
        first, *photos = make_photos(cluster.folder)
        token = cluster.register("photos")
        wait_until("a cluster version with media", lambda: "id" in upload_file(cluster, token, first))
        media = accepted(upload_file(cluster, token, first))
        if "pictures" in parts:
            measure_pictures(cluster, token, photos, media["meta"])
        if "serving" in parts:
            measure_serving(cluster, token, media)


main()
