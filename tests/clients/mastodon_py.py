"""Two people with Mastodon.py: they post, page in all four ways, and one listens while the other writes."""

import queue
import sys
import threading

from mastodon import Mastodon, StreamListener

PATIENCE = 30
PASSWORD = "correct horse"


def register(server, name):
    """Registers a person, and logs in anew with the password."""
    client_id, client_secret = Mastodon.create_app("clients", api_base_url=server)
    person = Mastodon(client_id, client_secret, api_base_url=server)
    person.create_account(name, PASSWORD, f"{name}@example.com", agreement=True)
    person = Mastodon(client_id, client_secret, api_base_url=server)
    person.log_in(name, PASSWORD)
    assert person.me().username == name
    return person


def texts(statuses):
    return [status.content.removeprefix("<p>").removesuffix("</p>") for status in statuses]


class Events(StreamListener):
    """What a stream tells, in order."""

    def __init__(self):
        self.is_open, self.told = threading.Event(), queue.Queue()

    def handle_stream(self, response):
        self.is_open.set()
        super().handle_stream(response)

    def on_update(self, status):
        self.told.put(("posted", *texts([status])))

    def on_status_update(self, status):
        self.told.put(("edited", *texts([status])))

    def on_delete(self, status_id):
        self.told.put(("deleted", str(status_id)))


def check_pages(reader, writer):
    numbers = [str(number) for number in range(25)]
    for number in numbers:
        writer.status_post(number)
    newest = numbers[::-1]
    first = reader.timeline_home(limit=10)
    assert texts(first) == newest[:10], texts(first)
    second = reader.fetch_next(first)
    assert texts(second) == newest[10:20], texts(second)
    assert texts(reader.fetch_previous(second)) == newest[:10]
    # The newest after a post, and the next after it.
    assert texts(reader.timeline_home(since_id=second[0].id, limit=3)) == newest[:3]
    assert texts(reader.timeline_home(min_id=second[0].id, limit=3)) == newest[7:10]


def check_stream(reader, writer):
    events = Events()
    stream = reader.stream_user(events, run_async=True)
    assert events.is_open.wait(PATIENCE), "the stream does not open"
    status = writer.status_post("tea")
    writer.status_update(status, "coffee")
    writer.status_delete(status)
    told = [events.told.get(timeout=PATIENCE) for _ in range(3)]
    assert told == [("posted", "tea"), ("edited", "coffee"), ("deleted", str(status.id))], told
    stream.close()


server = sys.argv[1]
ann, bob = register(server, "ann"), register(server, "bob")
ann.account_follow(bob.me().id)
check_pages(ann, bob)
check_stream(ann, bob)
print("Mastodon.py: passed")
