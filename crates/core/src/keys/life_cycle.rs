//! What comes into being with a key, and what its state means to the key process.

use std::time::Duration;

use strongroom_hsm_api::key::State as TokenState;
use strongroom_store::Expect;

use crate::state::State;
use crate::storage::key::KeyName;
use crate::storage::records::{KeyRecord, KeyState, MaterialOwnerRecord, Millis, PolicyRecord};
use crate::storage::repository::Changes;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Everything that comes into being with a key.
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

/// What a key's tokens say of its state: the key process need not know why a key is refused.
pub(crate) fn token_state(state: KeyState) -> TokenState {
    match state {
        KeyState::Enabled => TokenState::Enabled,
        KeyState::Disabled | KeyState::PendingImport => TokenState::Disabled,
        KeyState::PendingDeletion | KeyState::PendingReplicaDeletion => TokenState::PendingDeletion,
    }
}

/// When a window of so many days is over that begins now.
pub fn end_of_window(state: &State, days: u32) -> Millis {
    state.later_time().plus(DAY * days).into()
}
