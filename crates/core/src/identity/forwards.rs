//! For whom the gateway of S3 stands towards KMS, for some minutes each, and by which keys the chunks of uploads are signed. Kept in
//! memory only. A session says who it is, never what they may: that is decided again with each call.

use std::sync::Arc;
use std::time::Duration;

use quick_cache::sync::Cache;
use strongroom_aws::sigv4::SigningKey;
use strongroom_base::id::Region;
use strongroom_base::memory;
use strongroom_base::{Env, Instant, hex};

use super::Caller;

/// The most callers for whom the gateway stands at one time.
pub const SESSIONS_MAX: usize = 65_536;
/// How long it stands for one.
pub(crate) const SESSION_TIME: Duration = Duration::from_secs(5 * 60);
/// A session that is younger serves further requests of its caller, too.
const FRESH_TIME: Duration = Duration::from_secs(60);
/// The most uploads with signed chunks at one time.
pub const UPLOADS_MAX: usize = 65_536;
/// How long the chunks of one upload may take.
const UPLOAD_TIME: Duration = Duration::from_secs(12 * 60 * 60);

/// Whom the gateway stands for.
pub struct Forward {
    /// Who it is. What they may is looked up with each call.
    pub caller: Caller,
    /// Where the buckets are that the caller's request names, and so their keys.
    pub regions: Vec<Region>,
    begun: Instant,
}

/// What signs the chunks of an upload.
pub struct ChunkKey {
    /// The key.
    pub key: Arc<SigningKey>,
    /// The time of the request in seconds since the epoch.
    pub timestamp: i64,
    /// What follows the access key in the credential of the request.
    pub scope: String,
    begun: Instant,
}

/// All that the gateway has of callers.
pub struct Forwards {
    sessions: Cache<String, Arc<Forward>>,
    /// The newest session of a caller.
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
    /// A session that stands for `caller` where `regions` are.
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

    /// Whom `session` stands for, if it still does.
    pub fn find(&self, env: &Env, session: &str) -> Option<Arc<Forward>> {
        let found = self.sessions.get(session)?;
        let age = env.clock.monotonic().since(found.begun);
        (age < SESSION_TIME).then_some(found)
    }

    /// Keeps what signs the chunks of an upload: the name under which it is found again.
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

    /// What [`Forwards::begin_upload`] kept.
    pub fn upload(&self, env: &Env, name: &str) -> Option<Arc<ChunkKey>> {
        let found = self.uploads.get(name)?;
        let age = env.clock.monotonic().since(found.begun);
        (age < UPLOAD_TIME).then_some(found)
    }
}

fn new_id(env: &Env) -> String {
    hex::encode(&env.random_bytes::<16>())
}

/// Tells callers apart, with the credentials they signed with.
fn named(caller: &Caller, regions: &[Region]) -> String {
    let mut name = format!("{} {} {}", caller.access_key_id, caller.user_id, caller.arn);
    for region in regions {
        name.push(' ');
        name.push_str(region.as_str());
    }
    name
}
