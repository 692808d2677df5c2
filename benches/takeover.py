"""Takes a generated Mastodon over on the reference cluster: a check, a pass ahead, a change of 1 %, and the last pass.

    python3 -B benches/takeover.py target/release/gaggle --members 1000 10000 [--kill-after SECONDS]

The last pass runs twice, each time on a copy of the source and the cluster: with the changes mostly among recent
rows, and spread evenly. It needs PostgreSQL and openssl. Its temporary folder takes about 30 GB for 10,000 members.
"""

import argparse
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from servers import Cluster, environment, read_words, run, run_cluster, start_cluster

HERE = Path(__file__).parent
# PostgreSQL refuses to run as root.
NOBODY = 65_534
FEDERATING = "[federation]\nenabled = true\n"
FILE_BYTES = 4_000
BOOLEANS = {"approved", "disabled", "enabled", "locked", "memorial", "published", "silent", "superapp"}
BOOLEANS |= {"listable", "usable"}
NUMBERS = {"id", "permissions", "state", "type", "visibility"}
OF_FORKS = {"activity_pub_type", "content_type", "keep_local", "local_only"}
# The processes of each host, and the seconds between their kills. `gaggle up` starts them again.
HOSTS = [{"W5", "W6", "W7"}, {"W8", "W9", "W10"}, {"M1", "M2", "M3", "M4"}]
KILL_PAUSE = 30
CHANGE = """
CALL change(:is_even);
CALL add_posts(posts() + 1, posts() + 2 * members());
CALL add_likes(160 * members() + 1, 160 * members() + members() * 4 / 5);
CALL add_follows(40 * members() + 1, 40 * members() + members() / 5);
VACUUM ANALYZE;
"""
# About 250 local posts that were deleted or edited, and 100 others.
SAMPLE = """
SELECT json_agg(json_build_array(id_of(n), author(n), s.text))
FROM generate_series(4, posts() + 2 * members(), 4) n LEFT JOIN statuses s ON s.id = id_of(n)
WHERE chance(n, 0) * members() < CASE WHEN s.id IS NULL OR s.edited_at IS NOT NULL THEN 500 ELSE 1 END
"""


def column(name: str) -> str:
    if name in BOOLEANS:
        kind = "boolean DEFAULT false"
    elif name in NUMBERS or name.endswith("_id"):
        kind = "bigint PRIMARY KEY" if name == "id" else "bigint"
    elif name.endswith("_ids"):
        kind = "bigint[]"
    elif name.endswith("_at"):
        kind = "timestamp DEFAULT '2020-01-01'" if name in {"created_at", "updated_at"} else "timestamp"
    else:
        kind = "text"
    return f'"{name}" {kind}'


def schema() -> str:
    """Creates the tables that the reader knows."""
    paragraphs = (HERE.parent / "src/takeover/mastodon/columns.txt").read_text().split("\n\n")
    tables = [paragraph.split(":") for paragraph in paragraphs if not paragraph.startswith(("#", "derived"))]
    columns = {table: [column(name) for name in names.split() if name not in OF_FORKS] for table, names in tables}
    return "".join(f"CREATE TABLE {table} ({', '.join(own)});\n" for table, own in columns.items())


def psql(address: str, sql: str, *options: str) -> str:
    command = ["psql", address, "-qAt", "-v", "ON_ERROR_STOP=1", *options]
    return subprocess.check_output(command, input=sql, text=True)


@contextmanager
def start_postgres(folder: Path) -> Iterator[str]:
    """Runs a server without a TCP port, and returns its address, which names no database."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    user = NOBODY if os.geteuid() == 0 else None
    folder.mkdir()
    if user:
        folder.parent.chmod(0o711)
        os.chown(folder, user, user)

    def call(program: str, *arguments: str) -> None:
        command = [programs / program, "-D", folder / "data", *arguments]
        subprocess.run(command, user=user, cwd=folder, check=True, stdout=subprocess.DEVNULL)

    call("initdb", "-U", "bench", "-A", "trust", "-E", "UTF8", "--no-sync")
    settings = f"-k {folder} -c listen_addresses= -c fsync=off -c shared_buffers=1GB -c work_mem=32MB"
    call("pg_ctl", "start", "-l", "log", "-o", settings)
    try:
        yield f"host={folder} user=bench"
    finally:
        call("pg_ctl", "stop", "-m", "immediate")


def generate(address: str, members: int) -> None:
    private = run("openssl", "genrsa", "2048")
    public = subprocess.check_output(["openssl", "pkey", "-pubout"], input=private, text=True)
    variables = [f"-vmembers={members}", f"-vprivate_key={private}", f"-vpublic_key={public}"]
    psql(address, schema() + (HERE / "takeover.sql").read_text(), *variables)


def add_files(address: str, media: Path) -> None:
    """Writes the files that the database names and the folder lacks."""
    for number in psql(address, "SELECT id FROM media_attachments").split():
        groups = [number[at : at + 3] for at in range(0, len(number) - 2, 3)]
        for style in ["original", "small"]:
            path = media.joinpath("media_attachments/files", *groups, style, "a.png")
            if not path.exists():
                path.parent.mkdir(parents=True)
                path.write_bytes(random.randbytes(FILE_BYTES))


def kill_hosts(cluster: Cluster) -> None:
    """Kills one host after the other, so that the one that serves the command is among them."""
    names = {pid: set(read_words(Path(f"/proc/{pid}/cmdline"))) for pid in cluster.pids}
    for host in HOSTS:
        for pid in [pid for pid in cluster.pids if names[pid] & host]:
            os.kill(pid, signal.SIGKILL)
        print(f"  killed {sorted(host)}", flush=True)
        time.sleep(KILL_PAUSE)


def take_over(cluster: Cluster, address: str, *options: str) -> tuple[dict[str, Any], float, str]:
    """Runs the command. Returns its result, its seconds, and a line with its costs."""
    command = [cluster.binary, "--topology", "topology/lenss.toml", "takeover", "mastodon", "--json", *options]
    command += ["--database", address, "--env", "../env", "--media", "../media"]
    start = time.monotonic()
    env = environment(cluster.folder)
    with subprocess.Popen(command, cwd=cluster.folder, env=env, stdout=subprocess.PIPE) as child:
        output = child.stdout.read() if child.stdout else b""
        _, status, usage = os.wait4(child.pid, 0)
    seconds = time.monotonic() - start
    if status:
        sys.exit(f"the takeover failed: {output!r}")
    costs = f"{seconds:.1f} s, {usage.ru_utime + usage.ru_stime:.1f} s of its own CPU, {usage.ru_maxrss / 1024:.0f} MB"
    return json.loads(output), seconds, costs


def megabytes(*paths: Path) -> str:
    return f"{sum(int(run('du', '-s', '--block-size=1', path).split()[0]) for path in paths) / 1e6:.0f} MB"


def check_posts(cluster: Cluster, address: str) -> None:
    """Exits unless a sample of the posts has the texts of the final source, and the deleted ones are gone."""
    posts = json.loads(psql(address, SAMPLE))
    for number, author, text in posts:
        try:
            found = cluster.request(f"/api/v1/statuses/{number}/source", token=f"token{author}")["text"]
        except SystemExit as error:
            found = None if "returned 404" in str(error) else str(error)
        if found != text:
            sys.exit(f"the post {number} is {found!r}, and should be {text!r}")
    print(f"  {len(posts)} posts are as in the source, {sum(text is None for _, _, text in posts)} of them deleted")


def measure_first_pass(cluster: Cluster, address: str, kill_after: float | None) -> float:
    """Runs the check and the pass ahead. Returns the seconds of that pass."""
    estimate, _, costs = take_over(cluster, address, "--check")
    sizes = {name: f"{size / 1e6:.0f} MB" for name, size in estimate["bytes"].items()}
    print(f"  check: {costs}; it estimates {sizes}", flush=True)

    killer = threading.Timer(kill_after or threading.TIMEOUT_MAX, kill_hosts, [cluster])
    killer.daemon = True
    killer.start()
    first, seconds, costs = take_over(cluster, address, "--ahead")
    killer.cancel()
    print(f"  first pass: {costs}; {first['changes']}, {first['changes']['writes'] / seconds:.0f} writes a second")
    journal = megabytes(cluster.folder / "takeover-journal.sqlite")
    print(f"  a host has {megabytes(cluster.folder / 'data/lenss4')}, and the journal {journal}", flush=True)
    return seconds


def measure_last_pass(stopped: Cluster, server: str, spread: str, first_seconds: float) -> None:
    """Changes a copy of the source, and finishes the takeover on a copy of the cluster."""
    address, folder = f"{server} dbname={spread}", stopped.folder.with_name(spread)
    psql(f"{server} dbname=template1", f"CREATE DATABASE {spread} TEMPLATE postgres STRATEGY file_copy")
    psql(address, CHANGE, f"-vis_even={spread == 'even'}")
    add_files(address, folder.with_name("media"))
    run("cp", "--archive", stopped.folder, folder)
    os.sync()

    with run_cluster(stopped.binary, folder, stopped.port) as cluster:
        last, seconds, costs = take_over(cluster, address, "--finish")
        print(f"  last pass, {spread}: {costs}; {last['changes']}, 1/{first_seconds / seconds:.1f} of the first")
        print("  rows:", {row["what"]: (row["taken"], row["omitted"]) for row in last["rows"]}, flush=True)
        check_posts(cluster, address)
    shutil.rmtree(folder)
    psql(f"{server} dbname=template1", f"DROP DATABASE {spread}")


def measure(binary: Path, folder: Path, members: int, kill_after: float | None) -> None:
    print(f"{members} members", flush=True)
    with start_postgres(folder / "postgres") as server:
        address = f"{server} dbname=postgres"
        generate(address, members)
        add_files(address, folder / "media")
        (folder / "env").write_text("LOCAL_DOMAIN=bench.example\n")
        (folder / "ahead").mkdir()
        with start_cluster(binary, folder / "ahead", FEDERATING) as cluster:
            first_seconds = measure_first_pass(cluster, address, kill_after)
        for spread in ["recent", "even"]:
            measure_last_pass(cluster, server, spread, first_seconds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--members", type=int, nargs="+", default=[1_000, 10_000])
    parser.add_argument("--kill-after", type=float, metavar="SECONDS", help="kill each host once during the first pass")
    options = parser.parse_args()
    for members in options.members:
        with tempfile.TemporaryDirectory(prefix="gaggle-takeover-") as folder:
            measure(options.binary.resolve(), Path(folder), members, options.kill_after)


if __name__ == "__main__":
    main()
