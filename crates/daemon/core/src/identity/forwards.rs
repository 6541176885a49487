//! The forwarding sessions in which the S3 gateway calls KMS on behalf of a caller, and the signing
//! keys of chunked uploads. Both are kept only in memory.
//!
//! A session lasts a few minutes. It identifies the caller but grants nothing: each call is
//! authorized again.

use std::sync::Arc;
use std::time::Duration;

use quick_cache::sync::Cache;
use strongroom_aws::sigv4::SigningKey;
use strongroom_base::id::Region;
use strongroom_base::memory;
use strongroom_base::{Env, Instant, hex};

use super::Caller;

/// The maximum number of concurrent forwarding sessions.
pub const SESSIONS_MAX: usize = 65_536;
/// The lifetime of a forwarding session.
pub(crate) const SESSION_TIME: Duration = Duration::from_secs(5 * 60);
/// A session younger than this is reused for further requests of the same caller.
const FRESH_TIME: Duration = Duration::from_secs(60);
/// The most uploads with signed chunks at one time.
pub const UPLOADS_MAX: usize = 65_536;
/// How long the chunks of one upload may take.
const UPLOAD_TIME: Duration = Duration::from_secs(12 * 60 * 60);

/// A session in which the gateway acts on behalf of a caller.
pub struct Forward {
    /// The caller, whose permissions are looked up on each call.
    pub caller: Caller,
    /// The Regions of the buckets that the request names, and therefore of their keys.
    pub regions: Vec<Region>,
    begun: Instant,
}

/// The parameters for verifying the chunk signatures of an upload.
pub struct ChunkKey {
    /// The key.
    pub key: Arc<SigningKey>,
    /// The time of the request in seconds since the epoch.
    pub timestamp: i64,
    /// The credential scope, which follows the access key ID in the request's credential.
    pub scope: String,
    begun: Instant,
}

/// The gateway's forwarding sessions and chunk signing keys.
pub struct Forwards {
    sessions: Cache<String, Arc<Forward>>,
    /// The ID and start time of each caller's newest session, under the key that `named` returns.
    newest: Cache<String, (String, Instant)>,
    uploads: Cache<String, Arc<ChunkKey>>,
}

impl Default for Forwards {
    fn default() -> Self {
        Self {
            sessions: Cache::new(memory::scale(SESSIONS_MAX)),
            newest: Cache::new(memory::scale(SESSIONS_MAX)),
            uploads: Cache::new(memory::scale(UPLOADS_MAX)),
        }
    }
}

impl Forwards {
    /// Returns the ID of a new or recent session that acts for `caller` in `regions`.
    pub fn begin(&self, env: &Env, caller: &Caller, regions: Vec<Region>) -> String {
        let now = env.clock.monotonic();
        let who = named(caller, &regions);
        if let Some((session, begun)) = self.newest.get(&who)
            && now.since(begun) < FRESH_TIME
            && self.sessions.get(&session).is_some()
        {
            return session;
        }
        let session = new_id(env);
        let forward = Forward {
            caller: caller.clone(),
            regions,
            begun: now,
        };
        self.sessions.insert(session.clone(), Arc::new(forward));
        self.newest.insert(who, (session.clone(), now));
        session
    }

    /// Looks up `session`, unless it has expired.
    pub fn find(&self, env: &Env, session: &str) -> Option<Arc<Forward>> {
        let found = self.sessions.get(session)?;
        let age = env.clock.monotonic().since(found.begun);
        (age < SESSION_TIME).then_some(found)
    }

    /// Stores the chunk signing key of an upload, and returns the name for looking it up.
    pub fn begin_upload(
        &self,
        env: &Env,
        key: Arc<SigningKey>,
        timestamp: i64,
        scope: &str,
    ) -> String {
        let name = new_id(env);
        let key = ChunkKey {
            key,
            timestamp,
            scope: scope.to_owned(),
            begun: env.clock.monotonic(),
        };
        self.uploads.insert(name.clone(), Arc::new(key));
        name
    }

    /// Returns the key that [`Forwards::begin_upload`] stored, unless it has expired.
    pub fn upload(&self, env: &Env, name: &str) -> Option<Arc<ChunkKey>> {
        let found = self.uploads.get(name)?;
        let age = env.clock.monotonic().since(found.begun);
        (age < UPLOAD_TIME).then_some(found)
    }
}

fn new_id(env: &Env) -> String {
    hex::encode(&env.random_bytes::<16>())
}

/// Returns a cache key that distinguishes callers, their credentials and the Regions.
fn named(caller: &Caller, regions: &[Region]) -> String {
    let mut name = format!("{} {} {}", caller.access_key_id, caller.user_id, caller.arn);
    for region in regions {
        name.push(' ');
        name.push_str(region.as_str());
    }
    name
}
