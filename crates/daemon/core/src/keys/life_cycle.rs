//! The records that are created with a key, and the mapping from a key's state to the state in its
//! key tokens (its encrypted material), which the key process enforces.

use std::time::Duration;

use strongroom_key_protocol::key::State as TokenState;
use strongroom_store::Expect;

use crate::state::State;
use crate::storage::key::KeyName;
use crate::storage::records::{KeyRecord, KeyState, MaterialOwnerRecord, Millis, PolicyRecord};
use crate::storage::repository::Changes;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Returns the changes that create a key, with its index entries and its policy.
pub fn creation(record: &KeyRecord, policy: Option<String>) -> Changes {
    let owner = MaterialOwnerRecord {
        account: record.account,
        key: record.id.clone(),
    };
    let mut changes = Changes::default().create_key(record);
    for material in &record.materials {
        changes = changes.put_material_owner(&record.region, &material.id, &owner);
    }
    if let Some(document) = policy {
        let name = KeyName::of(record);
        changes = changes.put_policy(&name, Expect::Absent, &PolicyRecord { document });
    }
    changes
}

/// Returns the token state for a key state. The key process need not know why a key is unusable.
pub(crate) fn token_state(state: KeyState) -> TokenState {
    match state {
        KeyState::Enabled => TokenState::Enabled,
        KeyState::Disabled | KeyState::PendingImport => TokenState::Disabled,
        KeyState::PendingDeletion | KeyState::PendingReplicaDeletion => TokenState::PendingDeletion,
    }
}

/// Returns the end of a waiting period of `days` days that begins now.
pub fn end_of_window(state: &State, days: u32) -> Millis {
    state.later_time().plus(DAY * days).into()
}
