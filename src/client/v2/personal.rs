//! The caller's lists, mutes and other personal settings.

use std::sync::atomic::{AtomicU64, Ordering};

use minicbor::Decode;

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
pub use gaggle_protocol::model::numbered::key;
pub(crate) use gaggle_protocol::model::numbered::{ids_in, member_key};
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::users::account::Profile;
pub use gaggle_protocol::model::users::personal::*;
use gaggle_protocol::reads;

/// A new id for a list, a filter or a rule: the time in milliseconds and 20 random bits. Those of one process increase.
fn new_id() -> u64 {
    static LAST: AtomicU64 = AtomicU64::new(0);
    let (high, low) = uuid::Uuid::now_v7().as_u64_pair();
    LAST.fetch_max(((high >> 16) << 20) | (low & 0xf_ffff), Ordering::Relaxed);
    LAST.fetch_add(1, Ordering::Relaxed)
}

impl Client {
    /// The id of a new list, filter or rule. It is the same in every retry of a request with an `Idempotency-Key`.
    pub fn new_number(&self) -> u64 {
        self.act().and_then(|act| act.draw_number()).unwrap_or_else(new_id)
    }

    /// The caller's records in a collection with numeric keys: the parent's id, the child's id and the value.
    pub async fn numbered<T>(&self, collection: Collection) -> Result<Vec<(u64, u64, T)>, ClientError>
    where
        T: for<'a> Decode<'a, ()>,
    {
        let records = self.own_records(collection).await?.into_iter();
        Ok(records.filter_map(|(key, _, value)| Some((ids_in(&key)?.0, ids_in(&key)?.1, value.get()?))).collect())
    }

    /// Gives a record a value, unless it has that value already.
    pub async fn put(&self, of: Collection, key: RecordKey<String>, value: Value) -> Result<(), ClientError> {
        let done = if value == Value::Off { ErrorCode::NotJoined } else { ErrorCode::AlreadyJoined };
        self.write_unless(done, Operation::set(of, key, value)).await
    }

    /// The caller's lists, the oldest first.
    pub async fn lists(&self) -> Result<Vec<(u64, ListSettings)>, ClientError> {
        Ok(self.numbered(Collection::List).await?.into_iter().map(|(id, _, list)| (id, list)).collect())
    }

    /// Creates a list, and returns its id.
    pub async fn create_list(&self, list: &ListSettings) -> Result<u64, ClientError> {
        let id = self.new_number();
        self.put(Collection::List, key(id, 0), Value::of(list)).await.map(|()| id)
    }

    /// Deletes a list. Its memberships mean nothing without it.
    pub async fn delete_list(&self, id: u64) -> Result<(), ClientError> {
        self.put(Collection::List, key(id, 0), Value::Off).await
    }

    /// Adds a followed account to a list.
    pub async fn add_to_list(&self, list: u64, account: UserId) -> Result<(), ClientError> {
        self.set_members(list, &[account], Value::On).await
    }

    /// Removes an account from a list.
    pub async fn remove_from_list(&self, list: u64, account: UserId) -> Result<(), ClientError> {
        self.set_members(list, &[account], Value::Off).await
    }

    /// Adds followed accounts to a list, or with `Value::Off` removes accounts from it.
    pub async fn set_members(&self, list: u64, accounts: &[UserId], value: Value) -> Result<(), ClientError> {
        let set = |&account: &UserId| {
            let value = if value == Value::Off { Value::Off } else { Value::of(&ListMember { account }) };
            Operation::set(Collection::ListMember, member_key(list, account), value)
        };
        self.write_in_batches(accounts.iter().map(set).collect()).await
    }

    /// The profiles of a list's members.
    pub async fn list_members(&self, list: u64) -> Result<Vec<Profile>, ClientError> {
        self.profiles_of(&self.read(reads::accounts::list_members(list)).await?).await
    }

    /// The profiles of any number of accounts. Unknown names are omitted.
    pub async fn profiles_of(&self, names: &[String]) -> Result<Vec<Profile>, ClientError> {
        let mut members = Vec::new();
        for names in names.chunks(gaggle_base::limits::ANSWER_PEOPLE_MAX) {
            members.extend(self.profiles(Query::Profiles(names.to_vec())).await?);
        }
        Ok(members)
    }

    /// Mutes an account, and replaces the options of an earlier mute.
    pub async fn mute(&self, name: &str, options: MuteOptions) -> Result<(), ClientError> {
        let set = |collection, value| Operation::set_account(collection, name, value);
        let mut ops = vec![set(Collection::Mute, Value::On)];
        if options != MuteOptions::default() {
            // A cluster that cannot store the options must not be left with a permanent mute.
            ops.insert(0, set(Collection::MuteOptions, Value::Off));
            ops.push(set(Collection::MuteOptions, Value::of(&options)));
        }
        self.write_all(ops).await
    }
}
