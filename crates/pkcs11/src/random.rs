//! Random number generation (§5.19), with the HSM's generator.

use strongroom_crypto::hash::Hash;
use strongroom_crypto::kdf::x963;
use strongroom_hsm_api::application::{self as api, RANDOM_LENGTH_MAX};

use crate::failure::Outcome;
use crate::sessions::Session;

const SEED_BYTES: usize = 32;

/// Implements C_SeedRandom. The seed never reaches the HSM: a stream derived from it is XORed into
/// this session's random bytes, so a poor seed cannot weaken them.
pub(crate) fn seed(session: &Session, seed: &[u8]) {
    let state = &mut session.operations().seed;
    let previous = state.as_ref().map_or(&[][..], |state| state.expose());
    *state = Some(x963(Hash::Sha256, previous, seed, SEED_BYTES));
}

/// Implements C_GenerateRandom.
pub(crate) fn fill(session: &Session, out: &mut [u8]) -> Outcome<()> {
    for part in out.chunks_mut(RANDOM_LENGTH_MAX) {
        let length = u16::try_from(part.len()).unwrap_or(u16::MAX);
        let random = session.slot.call(&api::GenerateRandom { length })?;
        for (place, byte) in part.iter_mut().zip(random.data.expose()) {
            *place = *byte;
        }
        if let Some(state) = &mut session.operations().seed {
            let stream = x963(Hash::Sha256, state.expose(), b"output", part.len());
            *state = x963(Hash::Sha256, state.expose(), b"state", SEED_BYTES);
            for (place, byte) in part.iter_mut().zip(stream.expose()) {
                *place ^= byte;
            }
        }
    }
    Ok(())
}
