"""The attacks: each sends something, and tells what was sent and what the server did."""

import asyncio
import collections
import datetime
import json
import os
import pathlib
import socket
import subprocess
import sys
import time

from aioquic import tls
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from quic import *  # noqa: F403

ATTACKS = {}


def attack(function):
    ATTACKS[function.__name__] = function
    return function


class Scene:
    """Who is attacked, and with which keys."""

    def __init__(self, cluster, work):
        self.cluster, self.work = cluster, work
        self.master = cluster.ports[cluster.master]
        self.stranger, self.mallory = Key(), Key()
        self.ann, self.eves = self.key_in("home", "ann"), []
        # What an attack has seen itself.
        self.amiss = []

    def key_in(self, home, name):
        home = pathlib.Path(self.work, home)
        pem = next(home.rglob(f"{name}*/*key*"), None) or next(home.rglob(f"*{name}*key*"))
        return Key(load_pem_private_key(pem.read_bytes(), None))

    async def eve(self, *args, device=0, lines=None):
        """Runs a command of a member with bad intentions."""
        env = os.environ | {"GAGGLE_HOME": f"{self.work}/eve-{device}"}
        run = lambda: subprocess.run([self.cluster.gaggle, *args, "--json"], env=env, input=lines, stdout=subprocess.PIPE, text=True, check=True)
        return (await asyncio.to_thread(run)).stdout

    async def devices(self):
        """A connection of each of her 128 devices."""
        for device in range(len(self.eves), 128):
            code = ["--code", json.loads(await self.eve("device", "add"))["code"]] if device else []
            await self.eve("login", "eve", *code, device=device)
            self.eves.append(self.key_in(f"eve-{device}", "eve"))
        return [await client(self.port, key) for key in self.eves]

    @property
    def port(self):
        """The primary's; it may move."""
        return self.cluster.ports[self.cluster.target]

    async def logged_in(self):
        """A connection of a registered person."""
        conn = await client(self.port, self.mallory)
        before = conn.received[0]
        conn.send(0, request(1, write("login-1", register("mallory"))))
        if not await conn.answered(beyond=before):
            raise SystemExit(f"an honest login is not answered: {await conn.ended(1)}")
        return conn


def ends(found):
    return "; ".join(f"{count} x {end}" if count > 1 else end for end, count in collections.Counter(found).items())


async def all_end(conns, wait):
    found = await asyncio.gather(*(conn.ended(wait) for conn in conns))
    for conn in conns:
        conn.abandon()
    return ends(found)


async def dial_many(count, port, config, at_once=20):
    gate = asyncio.Semaphore(at_once)

    async def one():
        async with gate:
            return await dial(port, config())
    return await asyncio.gather(*(one() for _ in range(count)))


# Who are you?

@attack
async def wrong_alpn(scene):
    conns = [await dial(scene.port, configure(alpn)) for alpn in ("h3", "gaggle-peer/999", "gaggle-client/" + "9" * 200, None)]
    return "ALPN h3, gaggle-peer/999, 214 bytes, none", await all_end(conns, 3)


@attack
async def peer_with_other_keys(scene):
    master = await dial(scene.master, configure())
    stolen = Key(scene.stranger.private, master._quic.tls._peer_certificate)
    master.abandon()
    conns = [await dial(scene.port, configure(PEER, key)) for key in (scene.stranger, scene.ann, stolen)]
    for conn in conns[:2]:
        conn.send(conn.stream(uni=True), b"\x00" + frame(b"\x12\x12\x05lenss\x01\x01\x01"))
    return "the processes' ALPN and Hello with a stranger's key, ann's key, M1's certificate and another key", await all_end(conns, 3)


@attack
async def resumption_and_early_data(scene):
    now = datetime.datetime.now(datetime.timezone.utc)
    ticket = tls.SessionTicket(
        age_add=1, cipher_suite=tls.CipherSuite.AES_128_GCM_SHA256, not_valid_before=now - datetime.timedelta(hours=1),
        not_valid_after=now + datetime.timedelta(hours=1), resumption_secret=os.urandom(32), server_name="gaggle.invalid",
        ticket=os.urandom(64), max_early_data_size=0xFFFFFFFF, other_extensions=[])
    loop = asyncio.get_running_loop()
    config = configure(session_ticket=ticket)
    _, conn = await loop.create_datagram_endpoint(lambda: Conn(QuicConnection(configuration=config)), sock=udp())
    conn.connect((HERE, scene.port), transmit=False)
    early = conn._quic
    early._remote_max_data = early._remote_max_stream_data_bidi_local = early._remote_max_stream_data_bidi_remote = 1 << 20
    early._remote_max_streams_bidi = 10
    conn.hello()
    greeted = await conn.answered()
    did = f"early data {'accepted' if early.tls.early_data_accepted else 'not accepted'}"
    did += ", the handshake went on in full and Hello was answered" if greeted else f", {await conn.ended(1)}"
    conn.abandon()
    return "a forged session ticket, Hello as 0-RTT", did


# Frames.

@attack
async def garbage_first_frames(scene):
    conns = await dial_many(40, scene.port, configure)
    for index, conn in enumerate(conns):
        garbage = os.urandom(1 + index * 50)
        conn.send(0, garbage if index % 2 else frame(garbage))
    return "40 connections, first 1 to 2,000 random bytes, every other with a right length before them", await all_end(conns, 4)


@attack
async def lengths(scene):
    conns = [await client(scene.port) for _ in range(5)]
    for conn, length in zip(conns, (0, FRAME_BYTES_MAX, FRAME_BYTES_MAX + 1, 0xFFFFFFFF)):
        conn.send(0, length.to_bytes(4, "big"))
    conns[4].send(0, frame(bytes(FRAME_BYTES_MAX)))
    return "after Hello: lengths 0, 4 MiB, 4 MiB + 1, 4 GiB - 1 and then silence; 4 MiB of zeros", await all_end(conns, 5)


@attack
async def slow_hello(scene):
    conns = await dial_many(30, scene.port, configure)
    for byte in HELLO:
        for conn in conns:
            conn.send(0, bytes([byte]))
        await asyncio.sleep(0.4)
    return "30 times a valid Hello, a byte each 400 ms", await all_end(conns, 3)


@attack
async def silence(scene):
    nothing, empty, half = [await dial(scene.port, configure()) for _ in range(3)]
    empty.send(0)
    half.send(0, HELLO[:3])
    return "no stream; a stream with nothing on it; half a prefix", await all_end([nothing, empty, half], 5)


@attack
async def slow_requests(scene):
    conn = await client(scene.port)
    for byte in request(7, ASSIGN):
        conn.send(0, bytes([byte]))
        await asyncio.sleep(0.2)
    did = "answered" if await conn.answered(beyond=40) else await conn.ended(1)
    conn.abandon()
    return "a request, a byte each 200 ms", did


# Streams.

@attack
async def streams(scene):
    conn = await scene.logged_in()
    for index in range(1, 100):
        conn.send(4 * index, follow()[:6])
    at_limit = await conn.ended(1)
    conn._quic._remote_max_streams_bidi = 1 << 20
    conn.send(4 * 1000, b"x")
    return "100 streams with half a Follow each, then one over the limit", f"at 100: {at_limit}; over: {await all_end([conn], 3)}"


@attack
async def unidirectional_streams(scene):
    conns = [await client(scene.port) for _ in range(2)]
    for conn in conns:
        for _ in range(8):
            conn.send(conn.stream(uni=True), bytes(1 << 20))
    await asyncio.sleep(1)
    conns[0].send(0, request(1, ASSIGN))
    answered = await conns[0].answered(beyond=60)
    conns[1]._quic._remote_max_streams_uni = 1 << 20
    conns[1].send(2 + 4 * 1000, b"x")
    did = f"{'still answers' if answered else 'no answer'}; over: {await all_end(conns[1:], 3)}"
    conns[0].abandon()
    return "8 unidirectional streams of 1 MiB each, then one over the limit", did


@attack
async def window_hogs(scene):
    conns = [await client(scene.port) for _ in range(40)]
    for conn in conns:
        for _ in range(8):
            stream = conn.stream()
            conn._quic.send_stream_data(stream, bytes(1 << 20))
            conn._quic._streams[stream].sender._pending.subtract(0, 1)
        conn.transmit()
    await asyncio.sleep(2)
    taken = sum(min(conn._quic._remote_max_data_used, conn._quic._remote_max_data) for conn in conns)
    return "40 connections, 8 MiB each behind a gap", f"took {taken >> 20} MiB; {await all_end(conns, 0.1)}"


def coalesced(size):
    """Sends a packet at the end of a datagram of this size, after a Handshake packet that cannot be decrypted."""
    def sender(conn, _):
        cid = conn._quic._peer_cid.cid
        length = size - 80
        junk = b"\xe0\0\0\0\1" + bytes([len(cid)]) + cid + b"\0" + (length | 2 << 30).to_bytes(4, "big") + bytes(length)
        return lambda packet, to: conn._transport.sendto(junk + packet, to)
    return sender


def batched(_, sock):
    """Sends a packet as the last of 51 segments, which the receiving kernel hands over in one buffer."""
    segment = [(socket.SOL_UDP, 103, (1200).to_bytes(2, sys.byteorder))]  # UDP_SEGMENT
    return lambda packet, to: sock.sendmsg([bytes(60_000), packet], segment, 0, to)


async def behind_gaps(scene, count, sender):
    """Single bytes behind gaps, in the request stream and in handshake data, from four addresses."""
    conns = []
    for index in range(count):
        conn = await dial(scene.port, configure(), source=f"127.0.0.{2 + index % 4}")
        conn.hello()
        conns.append(conn)
    await asyncio.sleep(0.5)
    senders = [sender(conn, socket.socket(fileno=os.dup(conn._transport.get_extra_info("socket").fileno()))) for conn in conns]
    sent = 0
    for step in range(1_800):
        offset = (100 + step // 2 * 2 | 1 << 14).to_bytes(2, "big")
        for conn, send in zip(conns, senders):
            if conn.end is None and conn._quic._state.name == "CONNECTED":
                conn.raw((b"\x06" if step % 2 else b"\x0e\0") + offset + b"\1x", send=send)
                sent += 1
                await asyncio.sleep(0)
    return f"{count} connections, {sent} packets with one byte behind a gap", await all_end(conns, 12)


@attack
async def gaps_in_batches(scene):
    return await behind_gaps(scene, 20, batched)


@attack
async def gaps_in_long_datagrams(scene):
    return await behind_gaps(scene, 20, coalesced(60_000))


@attack
async def gaps_in_full_datagrams(scene):
    return await behind_gaps(scene, 60, coalesced(1_400))


@attack
async def anonymous_crowd(scene):
    conns = []
    for index in range(4_000):
        conn = await dial(scene.port, configure(), source=f"127.0.0.{2 + index % 6}")
        if conn.end is None:
            conn.hello()
        conns.append(conn)
        # One in a hundred of the earlier ones shows that it is alive, so that none times out.
        for earlier in conns[index % 100::100]:
            if earlier.end is None and index // 100 % 4 == 0:
                earlier.raw(b"\1\0\0\0")
    kept = sum(1 for conn in conns if conn.end is None)
    for conn in conns:
        conn.close()
        conn.abandon()
    return "4,000 anonymous connections from six addresses", f"{kept} kept"


@attack
async def cut_streams(scene):
    conn = await scene.logged_in()
    for index in range(1, 1000):
        stream = conn.stream()
        if stream >= 4 * conn._quic._remote_max_streams_bidi:
            if not await until(lambda: stream < 4 * conn._quic._remote_max_streams_bidi or conn.end, 2) or conn.end:
                break
        conn.send(stream, follow()[:index % 8 + 1])
        if index % 2:
            conn._quic.reset_stream(stream, index)
        if index % 3:
            conn._quic.stop_stream(stream, index)
        conn.transmit()
    sent = index
    conn.send(0, request(1, WHO_AM_I)[:5])
    conn._quic.reset_stream(0, 9)
    conn._quic.stop_stream(0, 9)
    conn.transmit()
    return f"{sent} feeds reset and stopped in the middle of a frame, then the request stream", await all_end([conn], 3)


# Packets within a connection.

@attack
async def datagrams(scene):
    conn = await scene.logged_in()
    beat = b"\x01\x02\x01\x01\x02\x01\x00\x00"
    for _ in range(2000):
        conn._quic.send_datagram_frame(beat)
    conn.transmit()
    for size in (0, 1000, 1100):
        for _ in range(300):
            conn._quic.send_datagram_frame(os.urandom(size))
        conn.transmit()
    conn.send(0, request(5, WHO_AM_I))
    did = "still answers" if await conn.answered(beyond=90) else "no answer"
    return "a client's datagrams: 2,000 like heartbeats, 300 each of 0, 1,000 and 1,100 bytes", f"{did}; {await all_end([conn], 1)}"


@attack
async def key_updates(scene):
    conn = await client(scene.port)
    for _ in range(200):
        conn.request_key_update()
        await asyncio.wait_for(conn.ping(), 3)
    conn.request_key_update()
    conn._quic._cryptos[tls.Epoch.ONE_RTT]._update_key("hostile")
    conn.raw(b"\x01")
    return "200 key updates, each after the last was answered; then two at once", f"200 done; {await all_end([conn], 2)}"


@attack
async def migration(scene):
    conn = await scene.logged_in()
    moved = 0
    for _ in range(100):
        await conn.move()
        try:
            await asyncio.wait_for(conn.ping(), 2)
        except (ConnectionError, asyncio.TimeoutError):
            break
        moved += 1
    before = conn.received[0]
    conn.send(0, request(5, WHO_AM_I))
    did = "still answers" if await conn.answered(beyond=before) else await conn.ended(1)
    conn.abandon()
    return "100 moves to another source port", f"{moved} followed; {did}"


async def frames_flood(scene, name, packets):
    conn = await client(scene.port)
    sent = 0
    for batch in packets:
        if conn.end:
            break
        conn.raw(*batch)
        sent += len(batch)
        await asyncio.sleep(0)
    return f"{name} ({sent:,} packets)", await all_end([conn], 1)


@attack
async def path_challenges(scene):
    packets = ([b"\x1a" + os.urandom(8)] * 20 for _ in range(500))
    return await frames_flood(scene, "PATH_CHALLENGE in each packet", packets)


@attack
async def connection_ids(scene):
    def new(seq, retire):
        var = lambda n: (n | 0x80000000).to_bytes(4, "big")
        return b"\x18" + var(seq) + var(retire) + b"\x08" + os.urandom(8) + os.urandom(16)
    polite = await frames_flood(scene, "NEW_CONNECTION_ID, each retiring those before",
                                ([new(index, index)] for index in range(10, 4000)))
    rude = await frames_flood(scene, "NEW_CONNECTION_ID, retiring none", ([new(index, 0)] for index in range(10, 4000)))
    return f"{polite[0]}; {rude[0]}", f"{polite[1]}; {rude[1]}"


@attack
async def retired_ids(scene):
    conn = await client(scene.port)
    # aioquic does not know that they are retired.
    conn._quic._local_active_connection_id_limit = 10_000
    for seq in range(1, 1100):
        conn.raw(b"\x19" + (seq | 0x80000000).to_bytes(4, "big"))
        await asyncio.sleep(0.003)
    return "RETIRE_CONNECTION_ID of each new id, 1,099 times", await all_end([conn], 7)


@attack
async def odd_frames(scene):
    odd = {"unknown frame": b"\x7f\xff", "ACK of what was not sent": b"\x02\x80\x0f\xff\xff\x00\x00\x00",
           "HANDSHAKE_DONE": b"\x1e", "CRYPTO far ahead": b"\x06\xc0\x00\x00\xff\xff\xff\xff\xff\x04abcd",
           "STREAM at offset 2^61": b"\x0e\x00\xe0\x00\x00\x00\x00\x00\x00\x00abc", "RESET of a stream never opened": b"\x04\x43\xe8\x00\x00",
           "MAX_STREAMS 2^62-1": b"\x12\xff\xff\xff\xff\xff\xff\xff\xff", "a frame cut off": b"\x0e\x00"}
    told = []
    for name, payload in odd.items():
        conn = await client(scene.port)
        conn.raw(payload)
        told.append(f"{name}: {await all_end([conn], 1)}")
    return "frames that no client may send, in packets that decrypt", "; ".join(told)


# Requests.

@attack
async def long_tokens(scene):
    conn = await scene.logged_in()
    told = []
    for count in (100, 1_000, 10_000, 500_000):
        seen = token(many_origins(count, ("b", 1, 1)))
        before = conn.received[0]
        conn.send(0, request(count, WHO_AM_I, seen))
        await conn.answered(beyond=before, wait=6)
        if conn.end:
            told.append(f"{count:,} origins ({len(seen):,} bytes): {await conn.ended(1)}")
            conn.abandon()
            conn = await scene.logged_in()
        else:
            told.append(f"{count:,} origins ({len(seen):,} bytes): {conn.received[0] - before:,} bytes back")
    conn.abandon()
    return "tokens of seqs that nobody has", "; ".join(told)


@attack
async def many_long_tokens(scene):
    conns = [await scene.logged_in() for _ in range(4)]
    seen = token(many_origins(400_000, ("b", 1, 1)))
    for conn in conns:
        for index in range(5):
            conn.send(0, request(index, WHO_AM_I, seen))
    await asyncio.sleep(6)
    return f"4 connections, 5 requests each whose tokens name 400,000 origins ({len(seen):,} bytes each)", await all_end(conns, 1)


@attack
async def waiting_tokens(scene):
    conns = [await scene.logged_in() for _ in range(16)]
    seen = token(many_origins(900, ("b", 1, 1)))
    payload = b"".join(request(index, WHO_AM_I, seen) for index in range(1000))
    for conn in conns:
        conn.send(0, payload)
    await asyncio.sleep(5)
    return "16 connections, 1,000 requests each that wait for a token of 900 origins", await all_end(conns, 1)


@attack
async def long_feeds(scene):
    conn = await scene.logged_in()
    seen = many_origins(300_000, ("b", 1, 1))
    for index in range(1, 17):
        conn.send(4 * index, follow(token(seen), vector(many_origins(100))))
    await asyncio.sleep(5)
    answered = sum(1 for index in range(1, 17) if conn.received[4 * index])
    return "16 feeds whose tokens name 300,000 origins each", f"{answered} answered; {await all_end([conn], 1)}"


async def pipelined(scene, body, count, reads, port=None, at_once=1):
    conns = []
    for _ in range(at_once):
        conn = await scene.logged_in() if port is None else await client(port)
        if not reads:
            conn._quic._write_connection_limits = conn._quic._write_stream_limits = lambda *_, **__: None
        conns.append(conn)
    for conn in conns:
        conn.send(0, b"".join(request(index, body) for index in range(count)))
    limit = time.monotonic() + 8
    while time.monotonic() < limit and not all(conn.end for conn in conns):
        await asyncio.sleep(0.1)
    answers = sum(conn.received[0] for conn in conns)
    return f"{answers:,} bytes of answers came; {await all_end(conns, 0.1)}"


@attack
async def unread_small_answers(scene):
    return "100,000 WHO AM I at once, no answer read", await pipelined(scene, WHO_AM_I, 100_000, False)


@attack
async def unread_large_answers(scene):
    await fill(scene)
    return "100,000 timelines of 500 posts at once, no answer read", await pipelined(scene, timeline(), 100_000, False)


@attack
async def unread_large_answers_of_many(scene):
    await fill(scene)
    return "30 connections, 5,000 timelines of 500 posts each, no answer read", await pipelined(scene, timeline(), 5_000, False, at_once=30)


@attack
async def read_large_answers(scene):
    await fill(scene)
    return "4 connections, 25,000 timelines of 500 posts each, answers read", await pipelined(scene, timeline(), 25_000, True, at_once=4)


@attack
async def assignments(scene):
    return "100,000 assignments asked of M1 by one connection", await pipelined(scene, ASSIGN, 100_000, True, port=scene.master)


@attack
async def statuses(scene):
    return "100,000 statuses asked of the serving process by one connection", await pipelined(scene, STATUS, 100_000, True, port=scene.port)


async def fill(scene):
    """500 posts of mallory's, once."""
    conn = await scene.logged_in()
    before = conn.received[0]
    conn.send(0, b"".join(request(9 + index, write(f"fill-{index}", post("\U0001f9a2" * 40))) for index in range(500)))
    await until(lambda: conn.received[0] > before + 500 * 60, 5)
    conn.abandon()


# A member with many devices.

@attack
async def searches_of_many_devices(scene):
    conns = await scene.devices()
    await scene.eve("post", "-", lines="".join(f"{'goose ' * 150}{index}\n" for index in range(2000)))
    for turn in range(8):
        for conn in conns:
            conn.send(0, b"".join(request(8 * turn + index, search(f"goose oo os se {' '.join('gose')} eg")) for index in range(8)))
        await asyncio.sleep(1)
    return "128 devices of one person, 8 searches each, every second", await all_end(conns, 0.1)


@attack
async def feeds_of_many_devices(scene):
    conns = [conn for _ in range(4) for conn in await scene.devices()]
    for conn in conns:
        for index in range(1, 17):
            conn.send(4 * index, follow())
        await asyncio.sleep(0.005)
    await asyncio.sleep(2)
    ann = await client(scene.port, scene.ann)
    ann.send(4, follow())
    await asyncio.sleep(1)
    if b"too many" in ann.head[4]:
        scene.amiss.append("an honest feed was refused")
    refused = sum(b"too many" in conn.head[4 * index] for conn in conns for index in range(1, 17))
    return "128 devices of one person, 64 live feeds each", f"{refused:,} refused; {await all_end([*conns, ann], 0.1)}"


@attack
async def repeats_of_many_devices(scene):
    conns = await scene.devices()
    await scene.eve("post", "short", "--id", "edited")
    for index in range(20):
        await scene.eve("edit", "last", "\U0001f9a2" * 990 + str(index))
    for turn in range(4):
        for conn in conns:
            conn.send(0, b"".join(request(500 * turn + index, write("edited", post("short"))) for index in range(500)))
            await asyncio.sleep(0.01)
    await asyncio.sleep(2)
    return "128 devices of one person, 2,000 repeats each of a post that has 80 KB of edits", await all_end(conns, 0.1)


# Packets without a connection.

async def flooders(kind, port, seconds, count=1, more=()):
    """Separate processes: Python sends more that way, and the one that listens is not in their way."""
    command = [sys.executable, str(pathlib.Path(__file__).with_name("flood.py")), kind, str(port), str(seconds), *more]
    children = [await asyncio.create_subprocess_exec(*command, stdout=subprocess.PIPE) for _ in range(count)]
    told = [(await child.communicate())[0].decode().strip() for child in children]
    return "; ".join(told)


@attack
async def version_negotiation(scene):
    return "first packets of unknown versions, 2 s", await flooders("versions", scene.port, 2)


@attack
async def random_packets(scene):
    return "random UDP packets of 1 to 1,400 bytes, 10 s", await flooders("random", scene.port, 10)


@attack
async def truncated_initials(scene):
    return "valid Initials cut off or with a byte changed, 10 s", await flooders("truncated", scene.port, 10)


@attack
async def forged_handshakes(scene):
    sent = "Initials of 2,000 clients from 500 source ports, 30,000 a second, no answer heeded, 10 s"
    return sent, await flooders("initials", scene.port, 10, more=["30000"])


@attack
async def too_many_handshakes(scene):
    return "the same as fast as they can be sent", await flooders("initials", scene.port, 10)


@attack
async def complete_handshakes(scene):
    limit, done, failed = time.monotonic() + 10, 0, collections.Counter()

    async def dialer():
        nonlocal done
        while time.monotonic() < limit:
            conn = await dial(scene.port, configure())
            if conn.end is None and conn._connected:
                done += 1
            else:
                failed[await conn.ended(0.1)] += 1
            conn.close()
            conn.abandon()
    await asyncio.gather(*(dialer() for _ in range(50)))
    return "50 dialers, whole handshakes one after another, 10 s", f"{done} handshakes{'; ' + ends(failed.elements()) if failed else ''}"


@attack
async def idle_connections(scene):
    gate = asyncio.Semaphore(20)

    async def one():
        async with gate:
            return await client(scene.port)
    conns = await asyncio.gather(*(one() for _ in range(500)))
    greeted = sum(1 for conn in conns if conn.received[0])
    for conn in conns:
        conn.abandon()
    return "500 connections that say Hello and nothing more", f"{greeted} greeted"
