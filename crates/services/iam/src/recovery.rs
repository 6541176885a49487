//! Replaces the credentials of an account's root for an operator.
//!
//! Before stored version 5, the account counts its resets, and a session that the root began is valid
//! only while it carries the current count.

use strongroom_aws::error::QueryException;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse};
use strongroom_core::identity::accounts::LONG_TERM_PREFIX;
use strongroom_core::identity::ended_sessions::{self, End, Source};
use strongroom_core::identity::{Identity, access_key_ids};
use strongroom_core::storage::records::{AccessKeyRecord, AccountRecord, Stored};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_store::Expect;

pub use crate::access_keys::stored_keys_of_root;

/// Commits `changes`, replaces the root's `old` keys with `new`, and ends the root's sessions. Hold
/// the account's permissions lock from before `old` is read.
pub async fn reset_root(
    core: &Core,
    mut changes: Changes,
    old: &[Stored<AccessKeyRecord>],
    new: &AccessKeyRecord,
) -> Result<(), Failure> {
    // Their last uses stay: a thief who keeps using a key must not make this commit conflict.
    for key in old {
        changes = changes.delete_access_key(&key.record.id, key.version);
        changes = access_key_ids::remember_deleted(&core.records, changes, &key.record)?;
    }
    let changes = changes.put_access_key(Expect::Absent, new);
    let changes = match ended_sessions::is_possible(&core.records)? {
        true => ended_sessions::stage(core, changes, &[End::all(Source::Root(new.account))])?,
        false => count_reset(core, changes, new)?,
    };
    core.records.commit(changes).await
}

fn count_reset(core: &Core, changes: Changes, new: &AccessKeyRecord) -> Result<Changes, Failure> {
    let (expect, mut account) = match core.records.account(&new.account)? {
        Some(Stored { version, record }) => (Expect::At(version), record),
        // A development server stores an account only when it changes.
        None => (
            Expect::Absent,
            AccountRecord::new(new.account, core.env.clock.now().into()),
        ),
    };
    account.root_resets = Some(account.root_resets.unwrap_or(0).wrapping_add(1));
    Ok(changes.put_account(expect, &account))
}

/// Returns the count of resets for a session that `call` begins. Errors: AccessDenied if a reset has
/// just deleted the caller's key.
pub(crate) fn resets_for_session(call: &Call<'_>) -> Result<Option<u32>, Failure> {
    let (records, caller) = (&call.core.records, &call.caller);
    if !matches!(caller.identity, Identity::Root) {
        return Ok(None);
    }
    // INVARIANT: an old key never obtains the new count or mark. A reset commits both changes
    // together, so the key is read last, and from the store: the cache is invalidated only after the commit.
    let resets = records.root_resets(&caller.account)?;
    let key_id = &caller.access_key_id;
    if key_id.starts_with(LONG_TERM_PREFIX) && records.access_key_record(key_id)?.is_none() {
        return Err(refuse(QueryException::AccessDenied));
    }
    Ok(resets)
}
