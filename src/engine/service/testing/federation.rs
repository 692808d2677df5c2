//! A site that federates, remote accounts, and the calls that a gateway makes for them.

use data_encoding::HEXLOWER;
use minicbor::Decode;

use crate::dispatch::admission::OperationRequest;
use crate::dispatch::commands::stored::{CommandRequest, Performed};
use crate::replica::memory_tables::Tables;
use crate::replica::rows::{RowsMut, Table};
use crate::replica::snapshot::Part;
use crate::service;
use crate::service::testing::club::{ANN, BOB, CAT, text};
use crate::service::testing::host::{Host, user};
use crate::service::{Write, WriteOutcome};
use crate::social::context::{AdmissionRules, Source};
use crate::social::tables::{derived, records};
use gaggle_base::error::Refusal;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{
    Activity, ActorDraft, FederationQuery, FederationSite, Object, Outgoing, Page, Received, RemoteDraft, SITE_KEY,
    Toggle,
};
use gaggle_protocol::model::posts::post::{NewPost, PostId, Presentation, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id, operator_key};
use gaggle_protocol::model::remote::{Body, BodyPart, RemoteActor, RemoteContent, RemotePost, remote_id, remote_key};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;

pub(crate) const BASE: &str = "https://here.example";
pub(crate) const NOW: u64 = 1_780_000_000_000_000;
pub(crate) const HOUR: u64 = 3_600_000_000;
pub(crate) const DAY: u64 = 24 * HOUR;
/// Follows Ann.
pub(crate) const EVE: Remote<'static> = Remote("eve");
/// Follows nobody.
pub(crate) const FAY: Remote<'static> = Remote("fay");

/// Is on another Gaggle, and follows nobody.
pub(crate) const GIL: Remote<'static> = Remote("gil");

/// A remote account, by its name. Each has a server of its own.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Remote<'a>(pub(crate) &'a str);

impl Remote<'_> {
    pub(crate) fn url(self, path: &str) -> String {
        let account = if self.0 == GIL.0 { format!("@~{}/", UserId([7; 16])) } else { String::new() };
        format!("https://{}.example/{account}{path}", self.0)
    }

    pub(crate) fn id(self) -> UserId {
        remote_id(&self.url("actor"))
    }

    pub(crate) fn key(self) -> PublicKey {
        remote_key(&self.url("actor"))
    }

    pub(crate) fn handle(self) -> String {
        format!("{0}@{0}.example", self.0)
    }

    pub(crate) fn actor(self) -> ActorDraft {
        let uri = self.url("actor");
        let handle = self.handle();
        let inbox = self.url("inbox");
        let actor = RemoteActor { uri, handle, inbox, ..RemoteActor::default() };
        ActorDraft { actor, display_name: None, about: None, indexable: true, web_visibility: None }
    }

    /// A public post whose URI has this path.
    pub(crate) fn note(self, path: &str, words: &str) -> RemoteDraft {
        let mut draft = RemoteDraft {
            approver: None,
            post: RemotePost {
                key: UserId::NOBODY,
                updated: None,
                body: Body::default(),
                missing_parent: None,
                update: None,
            },
            text: text(words),
            presentation: Presentation::default(),
            visibility: Visibility::Public,
            mentions: Vec::new(),
            parent: None,
            quote: None,
            poll: None,
            backdated: None,
            state: None,
        };
        assert_eq!(draft.set_content(&self.content(path, words)), Some(Vec::new()));
        draft
    }

    pub(crate) fn content(self, path: &str, html: &str) -> RemoteContent {
        RemoteContent { uri: self.url(path), html: html.to_owned(), ..RemoteContent::default() }
    }
}

/// A host that holds what `first` does, if there is one, and has its derived rows.
pub(crate) fn current(name: &str, first: Option<&Host>) -> Host {
    let mut host = Host::new(name, first.map_or(NOW, |first| first.wall.0));
    first.into_iter().for_each(|first| host.pull(first));
    indexed(host)
}

/// Builds the derived rows of a host.
pub(crate) fn indexed(mut host: Host) -> Host {
    while derived::is_due(&host.rows) {
        host.write(Write::Index);
    }
    host
}

/// A site that federates, with Ann, Bob and Cat.
pub(crate) fn site() -> Host {
    let mut host = current("a", None);
    for (who, name) in [(ANN, "ann"), (BOB, "bob"), (CAT, "cat")] {
        host.register(who, name);
    }
    let identity =
        Value::of(&FederationSite { url: BASE.to_owned(), key: vec![1], handle_domain: None, takeover: None });
    host.run_as_operator(Operation::set(Collection::FederationSite, RecordKey::Id(SITE_KEY), identity));
    host.run_as_operator(Operation::set_own(Collection::Federating, Value::On));
    host
}

/// [`site`] with Eve and Fay, and an empty outbox.
pub(crate) fn connected() -> Host {
    let mut host = site();
    [EVE, FAY].into_iter().for_each(|remote| host.meet(remote));
    host.receive(EVE, Received::Toggle(EVE.url("follow"), Toggle::Follow(user(ANN))));
    assert_eq!(host.drain(), [(Activity::Accept, vec![EVE.url("inbox")])]);
    host
}

/// The same host at the current version.
pub(crate) fn newest(mut host: Host) -> Host {
    host.write(Write::RaiseVersion(gaggle_protocol::wire::VERSION));
    indexed(host)
}

pub(crate) fn inboxes(all: &[Remote<'_>]) -> Vec<String> {
    all.iter().map(|remote| remote.url("inbox")).collect()
}

/// A snapshot with one request in each part.
pub(crate) fn snapshot_parts(host: &Host) -> Vec<Part> {
    let part = |at: Vec<u8>| {
        let chunk = service::read_chunk(&host.rows, &at, 1);
        Part { at, bytes: chunk.bytes, next: chunk.next, vector: host.store_state().vector }
    };
    std::iter::successors(Some(part(Vec::new())), |last| last.next.clone().map(part)).collect()
}

/// Lets two days pass, and expires what is older than one.
pub(crate) fn expire(host: &mut Host) {
    host.wall.0 += 2 * DAY;
    expire_before(host, Wall(host.wall.0 - DAY));
}

pub(crate) fn expire_before(host: &mut Host, before: Wall) {
    let mut from = Some(Hlc::ZERO);
    while let Some(start) = from {
        from = host.perform(operator_key(), Action::ExpireRemote(start, Hlc::at(before))).unwrap().outcome.next;
    }
}

/// The number and the bytes of all rows except the log and its digests.
pub(crate) fn size(host: &Host) -> (usize, usize) {
    let rows = Table::ALL.into_iter().filter(|table| *table != Table::Log).flat_map(|table| host.rows.table(table));
    let digests = Vec::from_iter(host.rows.table(Table::Meta).into_iter().filter(|(key, _)| key.starts_with(b"b")));
    // The timestamp of an author's newest post is a local hint, which stays after a delete.
    let rows = rows.filter(|row| !digests.contains(row) && !row.0.starts_with(b"x\x14"));
    rows.fold((0, 0), |(count, bytes), (key, value)| (count + 1, bytes + key.len() + value.len()))
}

/// Lets everything become old. A pass removes what the previous one has left without a purpose.
pub(crate) fn expire_all(host: &mut Host) {
    host.wall.0 += 9 * DAY;
    (0..3).for_each(|_| expire(host));
}

pub(crate) fn rows_of_version_11() -> Tables {
    parse(include_str!("../../../../tests/formats/disk-11.txt"))
}

/// Parses a fixture, which has one row per line: the table, then the key and the value in hexadecimal.
pub(crate) fn parse(fixture: &str) -> Tables {
    let mut rows = Tables::default();
    for line in fixture.lines() {
        let [table, key, value] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let table = Table::ALL.into_iter().find(|one| format!("{one:?}") == table).unwrap();
        rows.put(table, &HEXLOWER.decode(key.as_bytes()).unwrap(), &HEXLOWER.decode(value.as_bytes()).unwrap());
    }
    rows
}

/// Ann's post, and each toggle of Fay's with its record.
pub(crate) fn toggles(host: &mut Host) -> [(Toggle, Collection, RecordKey); 4] {
    let post = host.publish(ANN, NewPost::new(text("hello")));
    host.drain();
    [
        (Toggle::Like(post.clone()), Collection::Like, RecordKey::Post(post.clone())),
        (Toggle::Boost(post.clone()), Collection::Boost, RecordKey::Post(post)),
        (Toggle::Block(user(ANN)), Collection::Block, RecordKey::Account(user(ANN))),
        (Toggle::Follow(user(ANN)), Collection::Follow, RecordKey::Account(user(ANN))),
    ]
}

/// Lets Fay's activities arrive: `a` and `b` turn a toggle on, `A` and `B` undo those, and `1` undoes `a` by its URI alone.
/// At `.` an hour passes, and at `:` nine days.
pub(crate) fn arrive(host: &mut Host, toggle: &Toggle, order: &str) {
    for step in order.chars() {
        if matches!(step, '.' | ':') {
            host.wall.0 += if step == '.' { HOUR } else { 9 * DAY };
            continue;
        }
        let uri = FAY.url(&step.to_lowercase().to_string());
        host.receive(
            FAY,
            match step {
                '1' => Received::Undo(FAY.url("a"), None),
                'a'..='z' => Received::Toggle(uri, toggle.clone()),
                _ => Received::Undo(uri, Some(toggle.clone())),
            },
        );
    }
}

/// Whether one of Fay's [`toggles`] is on.
pub(crate) fn is_on(host: &Host, (_, collection, key): &(Toggle, Collection, RecordKey)) -> bool {
    records::is_on(&host.rows, FAY.id(), *collection, key)
}

impl Host {
    /// Takes a snapshot, or merges it as a repair does if its entries are held.
    pub(crate) fn apply(&mut self, parts: &[Part]) {
        for part in parts {
            let is_held = self.store_state().vector.covers(&part.vector);
            let write = if is_held { Write::Repair(part.bytes.clone()) } else { Write::Snapshot(part.clone()) };
            assert!(matches!(self.write(write), WriteOutcome::Done | WriteOutcome::Repaired(_)));
        }
    }

    /// Sends a command as a gateway does.
    pub(crate) fn perform(&mut self, key: PublicKey, action: Action) -> Result<Performed, Refusal> {
        let id = self.fresh_id().parse().unwrap();
        let rules = AdmissionRules { source: Source::Gateway, ..self.rules.clone() };
        let outcome = self.write(Write::Command(CommandRequest {
            site: Default::default(),
            terms: None,
            key,
            id,
            command: action.into(),
            rules,
        }));
        let WriteOutcome::Command(result) = outcome else { panic!("not a result") };
        result
    }

    #[track_caller]
    pub(crate) fn receive(&mut self, from: Remote<'_>, received: Received) {
        self.perform(from.key(), Action::Receive(received)).unwrap();
    }

    /// Stores the profile of a remote account.
    #[track_caller]
    pub(crate) fn meet(&mut self, remote: Remote<'_>) {
        self.receive(remote, Received::Actor(Box::new(remote.actor())));
    }

    #[track_caller]
    pub(crate) fn store_parts(&mut self, from: Remote<'_>, parts: Vec<BodyPart>) {
        for (key, bytes) in parts {
            let op = Operation::set(Collection::RemotePart, RecordKey::Id(key), Value::of(&bytes));
            let rules = AdmissionRules { source: Source::Gateway, ..self.rules.clone() };
            let request = OperationRequest::from_parts(from.key(), self.fresh_id().parse().unwrap(), op, rules);
            assert!(matches!(self.write(Write::Operation(request)), WriteOutcome::Request(Ok(_))));
        }
    }

    /// Stores a remote post with this content, and returns its id.
    #[track_caller]
    pub(crate) fn store_with(&mut self, from: Remote<'_>, mut draft: RemoteDraft, content: &RemoteContent) -> PostId {
        self.store_parts(from, draft.set_content(content).unwrap());
        self.receive(from, Received::Post(Box::new(draft)));
        self.lookup(&content.uri).and_then(Object::into_post).unwrap()
    }

    /// Stores a public remote post whose text is `path`, after `change` has adjusted it.
    #[track_caller]
    pub(crate) fn store(&mut self, from: Remote<'_>, path: &str, change: impl FnOnce(&mut RemoteDraft)) -> PostId {
        let mut draft = from.note(path, path);
        change(&mut draft);
        self.store_with(from, draft, &from.content(path, path))
    }

    #[track_caller]
    pub(crate) fn federation<T: for<'a> Decode<'a, ()>>(&self, query: FederationQuery) -> T {
        let response = self.evaluate(operator_id(), Query::Federation(query));
        let Ok(QueryResponse::Value(value)) = response else { panic!("{response:?}") };
        value.get().unwrap()
    }

    pub(crate) fn lookup(&self, uri: &str) -> Option<Object> {
        self.federation::<Vec<Option<Object>>>(FederationQuery::Lookup(vec![uri.to_owned()])).remove(0)
    }

    pub(crate) fn outbox(&self) -> Vec<(UserId, Outgoing)> {
        self.federation::<Page<_>>(FederationQuery::Outbox(None)).items
    }

    pub(crate) fn inboxes(&self, outgoing: &Outgoing) -> Vec<String> {
        let all: Page<gaggle_protocol::model::delivery::Recipient> =
            self.federation(FederationQuery::Recipients(Box::new(outgoing.clone()), None));
        all.items.into_iter().filter(|one| one.blocked.is_none()).map(|one| one.inbox).collect()
    }

    /// Empties the outbox, and returns each activity with the inboxes that get it.
    pub(crate) fn drain(&mut self) -> Vec<(Activity, Vec<String>)> {
        let all = self.outbox();
        for (key, _) in &all {
            self.run_as_operator(Operation::set(Collection::Outbox, RecordKey::Id(*key), Value::Off));
        }
        all.into_iter().map(|(_, outgoing)| (outgoing.activity.clone(), self.inboxes(&outgoing))).collect()
    }
}
