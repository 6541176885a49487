//! The last use of long-term access keys and of roles, by access key ID or the role's unique ID.
//!
//! These records neither grant nor revoke access, so writing them need not wait for an upgrade of
//! the stored version (docs/design/versions.md).

use std::mem::take;

use minicbor::{Decode, Encode};
use strongroom_audit::{IdentityKind, Record};
use strongroom_base::UnixMillis;
use strongroom_base::id::Region;
use strongroom_store::{Expect, Name, Table};

use super::last_use::{LastUses, Usage};
use crate::failure::Failure;
use crate::state::State;
use crate::storage::records::{Millis, records};
use crate::storage::repository::Changes;

/// The last use of an access key or a role. Nodes also exchange it, as a tuple.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CredentialUsageRecord {
    /// When the request was authenticated.
    #[n(0)]
    pub time: Millis,
    /// The service that was called, such as `kms`.
    #[n(1)]
    pub service: String,
    /// The Region that was called.
    #[n(2)]
    pub region: String,
}

records!(CredentialUsageRecord);

/// The uses of access keys and roles that the store does not have yet.
pub type CredentialUses = LastUses<CredentialUsageRecord>;

impl CredentialUses {
    /// Notes that the access key or role `id` called `service` in `region`.
    pub fn note_call(&self, id: &String, service: &str, region: &Region, time: UnixMillis) {
        let time = Millis::from(time);
        let create = || CredentialUsageRecord {
            time,
            service: service.to_owned(),
            region: region.as_str().to_owned(),
        };
        self.note_with(id, time, create, |known| {
            known.time = time;
            service.clone_into(&mut known.service);
            region.as_str().clone_into(&mut known.region);
        });
    }

    /// Returns the last use of `id` that this node has noted or any node has stored. A damaged
    /// record is an error, because `None` would claim that `id` was never used.
    pub fn last(&self, state: &State, id: &str) -> Result<Option<CredentialUsageRecord>, Failure> {
        // The buffer is read first. Otherwise a flush between the two reads could hide a use from
        // both.
        let noted = self.noted(&id.to_owned());
        let stored = state
            .records
            .read::<CredentialUsageRecord>(&store_name(id))?;
        let all = stored.map(|stored| stored.record).into_iter().chain(noted);
        Ok(all.max_by_key(|used| used.time))
    }
}

impl Usage for CredentialUsageRecord {
    type Key = String;

    const TABLE: Table = Table::CredentialUsage;

    fn time(&self) -> Millis {
        self.time
    }

    fn read(state: &State, id: &String) -> Result<(Expect, Option<Self>), Failure> {
        state.records.read_replaceable(&store_name(id))
    }

    fn put(
        &self,
        state: &State,
        id: &String,
        expect: Expect,
        changes: &mut Changes,
    ) -> Result<bool, Failure> {
        let Some((owner, version)) = state.records.credential_row(id)? else {
            return Ok(false);
        };
        *changes = take(changes)
            .relying_on(owner, version)
            .put(store_name(id), expect, self);
        Ok(true)
    }
}

/// Adds the removal of the last-use record of the access key or role `id`, even a damaged one, to
/// `changes`. Those must be the changes that delete the access key or role.
pub fn remove(state: &State, id: &str, changes: Changes) -> Result<Changes, Failure> {
    let name = store_name(id);
    let (expect, _) = state
        .records
        .read_replaceable::<CredentialUsageRecord>(&name)?;
    Ok(match expect {
        Expect::At(version) => changes.delete(name, version),
        Expect::Absent => changes,
    })
}

fn store_name(id: &str) -> Name {
    Name::new(Table::CredentialUsage, &[id.as_bytes()])
}

/// Returns the ID of the role or long-term access key that made the call.
pub fn credential_of(record: &Record) -> Option<&str> {
    let identity = &record.identity;
    if identity.kind == IdentityKind::AssumedRole {
        return identity.principal_id.split(':').next();
    }
    let is_long_term = identity.session.is_none() && !identity.access_key_id.is_empty();
    is_long_term.then_some(identity.access_key_id.as_str())
}
