//! Caches the key tokens (encrypted keys) of chosen material. A reset of a development server
//! creates the same keys again, and rewrapping a cached token takes a hundredth of the time of an
//! import.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_key_protocol::command::{NewKey, Rewrap};
use strongroom_key_protocol::key::MaterialId;

use crate::state::State;

/// The tokens of one key's materials, by index.
#[derive(Default)]
pub(super) struct TokenCache(Mutex<BTreeMap<u32, (MaterialId, Vec<u8>)>>);

impl TokenCache {
    /// Rewraps the cached token at the index `place`. Returns `None` if there is none, or if the
    /// key process refuses it, as it does once the token's domain key is retired.
    pub(super) async fn rewrap(&self, state: &State, place: u32) -> Option<NewKey> {
        let (material_id, token) = self.tokens().get(&place).cloned()?;
        let rewrapped = state.key_process.call(&Rewrap { token: &token }).await;
        let token = rewrapped.ok()?.token;
        Some(NewKey { token, material_id })
    }

    /// Caches the token at this index, and returns `made`.
    pub(super) fn insert(&self, place: u32, made: NewKey) -> NewKey {
        let known = (made.material_id, made.token.clone());
        self.tokens().insert(place, known);
        made
    }

    fn tokens(&self) -> MutexGuard<'_, BTreeMap<u32, (MaterialId, Vec<u8>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
