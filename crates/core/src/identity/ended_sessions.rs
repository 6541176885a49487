//! Ends role sessions, which are not stored, by their [origin](super::Caller::origin).
//!
//! Only `strongroom user remove` does that. IAM's DeleteUser leaves them valid, as in AWS.
//! The marks need stored version 3.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};
use strongroom_store::{Expect, Name, Table};

use crate::failure::Failure;
use crate::storage::records::records;
use crate::storage::repository::{Changes, Repository};

const CACHE_GROUP: &str = "ended sessions";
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
