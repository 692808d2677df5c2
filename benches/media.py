#!/usr/bin/env python3
"""Measures pictures and video on the reference cluster, next to vipsthumbnail and nginx.

Usage: benches/media.py target/dist/gaggle [pictures] [serving] [video]

It needs curl, ffmpeg, nginx, vipsthumbnail and wrk, and uses free ports and a temporary folder.
"""

import http.client
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from servers import Cluster, free_ports, is_listening, read_words, run, start_cluster, wait_until

PARTS = ["pictures", "serving", "video"]
PHOTOS = 7
VIDEOS = 5
WRK_ROUNDS = 3
POSTS_PER_SECOND = 300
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


def large_files(cluster: Cluster) -> dict[Path, float]:
    """The stored videos of all hosts, each with the time at which its host had received it."""
    files = ((path, path.stat()) for path in cluster.folder.glob("data/*/media/??/*"))
    return {path: stat.st_mtime for path, stat in files if stat.st_size > 50_000_000}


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


def post_until(cluster: Cluster, token: str, is_done: Callable[[], bool]) -> list[tuple[float, float]]:
    """Posts at a steady rate, one at a time. Returns the start and the end of each post."""
    connection, posts = http.client.HTTPConnection("127.0.0.1", cluster.port), []
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/x-www-form-urlencoded"}
    while not is_done():
        start = time.time()
        connection.request("POST", "/api/v1/statuses", f"status=a+post+at+{start}".encode(), headers)
        response = connection.getresponse()
        body = response.read()
        if response.status != 200:
            sys.exit(f"a post failed: {body!r}")
        posts.append((start, time.time()))
        time.sleep(max(0, start + 1 / POSTS_PER_SECOND - time.time()))
    return posts


def p99_ms(posts: list[tuple[float, float]]) -> float:
    return statistics.quantiles([end - start for start, end in posts], n=100, method="inclusive")[-1] * 1000


def memory_mb(pid: int, field: str) -> float:
    words = read_words(Path(f"/proc/{pid}/status"))
    return int(words[words.index(f"{field}:") + 1]) * 1024 / 1e6


def measure_video(cluster: Cluster) -> None:
    source = "-f lavfi -i testsrc2=s=1280x720,noise=alls=20:allf=t -t 1"
    clip = ffmpeg(f"{source} -c:v libx264 -preset ultrafast -pix_fmt yuv420p -b:v 20M", cluster.folder / "clip.mp4")
    videos = [
        ffmpeg(f"-stream_loop -1 -i {clip} -c copy -fs {99_700_000 - n * 300_000}", cluster.folder / f"{n}.mp4")
        for n in range(VIDEOS)
    ]
    tokens = [cluster.register(f"video{n}") for n in range(VIDEOS)]
    os.sync()
    # All of the baseline comes first, because the third host fetches each video at a time of its own.
    idle, uploading, replicating, growth = [], [], [], []
    for token in tokens:
        end = time.monotonic() + 2
        idle += post_until(cluster, token, lambda end=end: time.monotonic() > end)
    with ThreadPoolExecutor() as pool:
        for token, video in zip(tokens, videos, strict=True):
            known, resident = {path.name for path in large_files(cluster)}, memory_mb(cluster.gateway_pid, "VmRSS")
            # Resets the peak.
            Path(f"/proc/{cluster.gateway_pid}/clear_refs").write_text("5")
            upload = pool.submit(upload_file, cluster, token, video)
            posts = post_until(cluster, token, upload.done)
            accepted(upload.result())
            growth.append(memory_mb(cluster.gateway_pid, "VmHWM") - resident)
            first_copy = min(stored for path, stored in large_files(cluster).items() if path.name not in known)
            uploading += posts
            replicating += [(start, end) for start, end in posts if end > first_copy]
    base = p99_ms(idle)
    print(f"post p99 without video: {base:.1f} ms ({len(idle)} posts)")
    for name, posts, target in [("replicates", replicating, " (target: at most 2)"), ("is uploaded", uploading, "")]:
        print(f"post p99 while a 100 MB video {name}: {p99_ms(posts):.1f} ms ({len(posts)} posts),", end=" ")
        print(f"ratio {p99_ms(posts) / base:.2f}{target}")
    print(f"gateway growth during the upload: {max(growth):.1f} MB, the most of {VIDEOS} (target: under 50)")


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
        if "video" in parts:
            measure_video(cluster)


main()
