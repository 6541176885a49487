//! Ends role sessions, which are not stored, by their [origin](super::Caller::origin).
//!
//! Only `strongroom user remove` does that. IAM's DeleteUser leaves them valid, as in AWS.
//! The marks need stored version 3.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::session_name;
use strongroom_base::id::AccountId;
use strongroom_store::{Expect, Name, Table};

use crate::failure::Failure;
use crate::storage::records::records;
use crate::storage::repository::{Changes, Repository};

const CACHE_GROUP: &str = "ended sessions";
/// Begins the origin of a person who signs in through an identity provider.
pub(super) const SIGN_IN_PREFIX: &str = "sso/";
const ORIGINS_PER_COMMIT: usize = 128;

/// Marks an origin whose sessions have ended. It is never deleted, so that no clock can revive them.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EndedSessionsRecord {}

records!(EndedSessionsRecord);

/// Ends the sessions of `origins`. For a user, that takes effect with its deletion, so that it can
/// still assume roles if its removal is abandoned.
pub async fn end(records: &Repository, origins: &BTreeSet<String>) -> Result<(), Failure> {
    let mut unmarked = Vec::new();
    for origin in origins {
        if !is_marked(records, origin)? {
            unmarked.push(origin);
        }
    }
    for chunk in unmarked.chunks(ORIGINS_PER_COMMIT) {
        let mut changes = Changes::default().using_reserve();
        for origin in chunk {
            changes = changes
                .put(store_name(origin), Expect::Absent, &EndedSessionsRecord {})
                .indexing(CACHE_GROUP, origin.as_bytes());
        }
        records.commit(changes).await?;
    }
    Ok(())
}

/// Returns the origin of the sessions that `person` starts through an identity provider from now on.
/// It counts the earlier removals, so that a person who returns can sign in, whatever the clocks say.
pub fn origin_of_person(
    records: &Repository,
    account: AccountId,
    person: &str,
) -> Result<String, Failure> {
    let name = session_name(person).to_ascii_lowercase();
    let mut removals = 0_u64;
    loop {
        let origin = format!("{SIGN_IN_PREFIX}{account}/{name}/{removals}");
        if !is_marked(records, &origin)? {
            return Ok(origin);
        }
        removals += 1;
    }
}

pub(super) fn have_ended(records: &Repository, origin: &str) -> Result<bool, Failure> {
    Ok(is_marked(records, origin)? && records.user_with_id(origin)?.is_none())
}

fn is_marked(records: &Repository, origin: &str) -> Result<bool, Failure> {
    // Every call of a session asks, so the absence of a record is cached too.
    let cached = records.member(CACHE_GROUP, origin.as_bytes(), || {
        let found = records.read::<EndedSessionsRecord>(&store_name(origin))?;
        Ok(Some(found.is_some()))
    })?;
    Ok(cached.is_some_and(|is_marked| *is_marked))
}

fn store_name(origin: &str) -> Name {
    Name::new(Table::EndedSessions, &[origin.as_bytes()])
}

#[cfg(test)]
mod tests;
