//! `auth/token/revoke-self`. Sessions are not stored, so a revoked one is listed until it expires.
//!
//! Only this listener reads the lists. That ends the session of a login, whose secret access key no
//! client has.

use std::sync::OnceLock;

use minicbor::{Decode, Encode};
use strongroom_aws::error::KmsException;
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::Caller;
use strongroom_core::operation::{AuditClass, Input, Op};
use strongroom_core::request;
use strongroom_core::storage::records::{Millis, records};
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::threads::locks::LockClass;
use strongroom_store::{Expect, Name, Table};

use crate::client::{Client, STS, object};
use crate::error::Error;
use crate::response::Response;

const CACHE_GROUP: &str = "revoked Vault sessions";
const LIST_LOCK: LockClass = LockClass("vault:revoked-sessions");
/// The number of lists of one user or role. Several keep each commit small.
const LISTS: u8 = 64;
/// The maximum number of sessions in one list.
const SESSIONS_MAX: usize = 512;
const NO_SESSION: &str = "this token belongs to an access key, not to a login; to revoke it, \
                          deactivate or delete that key";

/// Some of the revoked sessions of one user or role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RevokedSessionsRecord {
    /// The access key ID and the expiry of each.
    #[n(0)]
    pub sessions: Vec<(String, Millis)>,
}

records!(RevokedSessionsRecord);

/// Ends the caller's session. It needs no permission.
struct RevokeSession;

impl Operation for RevokeSession {
    type Input = NoOutput;
    type Output = NoOutput;

    fn targets(_: &NoOutput) -> Vec<Target<'_>> {
        vec![Target::Caller]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (core, call) = (request.core(), request.call());
        let session = call.caller.session.as_ref();
        let session = &session
            .ok_or_else(|| invalid(NO_SESSION.to_owned()))?
            .record;
        let list = list_of(&call.caller);
        let _guard = core.locks.write(LIST_LOCK, &list).await;
        let (expect, mut record) = match core.records.read(&store_name(&list))? {
            Some(stored) => (Expect::At(stored.version), stored.record),
            None => (Expect::Absent, RevokedSessionsRecord::default()),
        };
        // A system clock that jumps ahead and returns must not revive a session.
        let now = Millis::from(core.deletion_time());
        let sessions = &mut record.sessions;
        sessions.retain(|(id, expires)| *expires > now && *id != session.access_key_id);
        if sessions.len() >= SESSIONS_MAX {
            return Err(refuse_with(
                KmsException::LimitExceeded,
                "the token stays valid until it expires, because its user or role has too many \
                 revoked sessions; have its clients reuse their tokens",
            ));
        }
        sessions.push((session.access_key_id.clone(), session.expires));
        let changes = Changes::default()
            .put(store_name(&list), expect, &record)
            .indexing(CACHE_GROUP, list.as_bytes());
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// Answers `auth/token/revoke-self`.
pub(crate) async fn revoke(client: &Client<'_>) -> Result<Response, Error> {
    static OP: OnceLock<Op> = OnceLock::new();
    let (model, _) = client.find(STS, "GetCallerIdentity")?;
    let op = OP.get_or_init(|| Op {
        name: "RevokeVaultSession",
        audit: AuditClass::Mutation,
        // It is not in the table of operations, and is not counted by operation.
        number: usize::MAX,
        ..*model
    });
    let call = client.new_call(op, Input::Json(object(Vec::new())));
    request::answer(&call, request::json::<RevokeSession>).await?;
    Ok(Response::empty())
}

/// Returns whether `caller` is a revoked session.
pub(crate) fn is_revoked(records: &Repository, caller: &Caller) -> Result<bool, Failure> {
    if caller.session.is_none() {
        return Ok(false);
    }
    let list = list_of(caller);
    // Every request of a session asks, so the absence of a record is cached too.
    let cached = records.member(CACHE_GROUP, list.as_bytes(), || {
        let stored = records.read::<RevokedSessionsRecord>(&store_name(&list))?;
        Ok(Some(stored.map(|stored| stored.record).unwrap_or_default()))
    })?;
    let mut sessions = cached.iter().flat_map(|record| &record.sessions);
    Ok(sessions.any(|(id, _)| *id == caller.access_key_id))
}

/// Returns the name of the list for a session. No other record of the table has a slash in its name.
fn list_of(caller: &Caller) -> String {
    let principal = caller.unique_id();
    let sum = caller.access_key_id.bytes().fold(0, u8::wrapping_add);
    format!("vault/{principal}/{}", sum % LISTS)
}

fn store_name(list: &str) -> Name {
    Name::new(Table::EndedSessions, &[list.as_bytes()])
}

fn invalid(message: String) -> Failure {
    refuse_with(KmsException::Validation, message)
}
