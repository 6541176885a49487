//! Chosen material as the key process took it in. A reset makes the same keys again, and to wrap them again takes a hundredth of
//! the time that it takes to bring them in.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_hsm_api::command::{NewKey, Rewrap};
use strongroom_hsm_api::key::MaterialId;

use crate::state::State;

/// The tokens of the materials of one key, by their place.
#[derive(Default)]
pub(super) struct Taken(Mutex<BTreeMap<u32, (MaterialId, Vec<u8>)>>);

impl Taken {
    /// What was taken in for this place, wrapped again; nothing if that never was, or the epoch it was wrapped in is retired.
    pub(super) async fn again(&self, state: &State, place: u32) -> Option<NewKey> {
        let (material_id, token) = self.tokens().get(&place).cloned()?;
        let again = state.key_process.call(&Rewrap { token: &token }).await;
        let token = again.ok()?.token;
        Some(NewKey { token, material_id })
    }

    /// Notes what was taken in for this place.
    pub(super) fn noted(&self, place: u32, made: NewKey) -> NewKey {
        let known = (made.material_id, made.token.clone());
        self.tokens().insert(place, known);
        made
    }

    fn tokens(&self) -> MutexGuard<'_, BTreeMap<u32, (MaterialId, Vec<u8>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
