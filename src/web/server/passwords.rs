//! Password hashing. It is deliberately expensive in time and memory, so hashes are computed one at a time.

use std::sync::Arc;

use tokio::sync::Semaphore;

use crate::error::{ApiError, ApiResult};
use crate::server::quotas::rate_limits::Principal;
use gaggle_base::id::{PostText, UserName};
use gaggle_base::topology::Topology;
use gaggle_client::{PASSWORD_CHARS_MAX, PASSWORD_CHARS_MIN, Places, stretch_password};
use gaggle_net::tasks::spawn_blocking;

/// The most passwords that wait to be hashed. Each takes about 30 ms.
const WAITING_MAX: usize = 50;

/// A bounded queue of passwords to hash.
pub struct PasswordHasher {
    /// The cluster's name, which is part of the salt.
    cluster: String,
    running: Arc<Semaphore>,
    waiting: Arc<Places<Principal>>,
}

impl PasswordHasher {
    pub(super) fn new(topology: &Topology) -> Self {
        Self {
            cluster: topology.cluster.clone(),
            running: Arc::new(Semaphore::new(1)),
            waiting: Places::new(WAITING_MAX, WAITING_MAX / 5),
        }
    }

    /// Derives the proof that the cluster accepts for this user's password.
    pub async fn proof(&self, principal: Principal, name: &str, password: &str) -> ApiResult<PostText> {
        let name = UserName::of_shown(name).map_err(ApiError::bad_request)?;
        let cluster = self.cluster.clone();
        let password = password.to_owned();
        Ok(self.run(principal, move || stretch_password(&cluster, &name, &password)).await??)
    }

    /// The index of the first of some bcrypt hashes that is one of this text.
    pub(crate) async fn find_bcrypt(
        &self,
        principal: Principal,
        text: &str,
        hashes: Vec<String>,
    ) -> ApiResult<Option<usize>> {
        let text = text.to_owned();
        self.run(principal, move || hashes.iter().position(|hash| bcrypt::verify(&text, hash).unwrap_or(false))).await
    }

    async fn run<T: Send + 'static>(
        &self,
        principal: Principal,
        hash: impl FnOnce() -> T + Send + 'static,
    ) -> ApiResult<T> {
        let _waiting = self.waiting.take(principal).ok_or_else(|| ApiError::rate_limited(5))?;
        let permit = Arc::clone(&self.running).acquire_owned().await.map_err(ApiError::internal)?;
        let result = spawn_blocking(move || {
            // The hash keeps running if the request is dropped, so it must keep the permit.
            let _permit = permit;
            hash()
        });
        result.await.map_err(ApiError::internal)
    }
}

/// Rejects a new password that is too short or too long.
pub fn check_length(password: &str) -> ApiResult<()> {
    if password.chars().count() < PASSWORD_CHARS_MIN {
        return Err(ApiError::invalid(format!("Password is too short (minimum is {PASSWORD_CHARS_MIN} characters)")));
    }
    if password.chars().count() > PASSWORD_CHARS_MAX {
        return Err(ApiError::invalid(format!("Password is too long (maximum is {PASSWORD_CHARS_MAX} characters)")));
    }
    Ok(())
}
