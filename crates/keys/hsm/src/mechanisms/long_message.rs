//! EdDSA and ML-DSA signatures over messages that exceed one command. EdDSA reads its message
//! twice, and a caller who could change it in between would recover the key, so the HSM buffers it.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{Mechanism, Parameter};
use strongroom_key_protocol::wire::{self, Malformed};

use super::signature;
use crate::material::Material;
use crate::memory::MemoryBudget;

const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// A message that is signed once it is complete.
pub(super) struct LongMessage {
    mechanism: Mechanism,
    parameter: Vec<u8>,
    key: Arc<Material>,
    message: Secret<Vec<u8>>,
}

impl LongMessage {
    pub(super) fn new(
        mechanism: &Mechanism,
        parameter: &Parameter<'_>,
        key: &Arc<Material>,
    ) -> Self {
        Self {
            mechanism: *mechanism,
            parameter: wire::encode(parameter),
            key: Arc::clone(key),
            message: Vec::new().into(),
        }
    }

    pub(super) fn append(&mut self, budget: &MemoryBudget, data: &[u8]) -> Result<(), ErrorCode> {
        let length = self.message.expose().len() + data.len();
        if length > MESSAGE_BYTES_MAX {
            return Err(ErrorCode::DataLengthRange);
        }
        if length > self.message.expose().capacity() {
            let mut grown = budget.allocate(length.next_power_of_two())?;
            grown.extend_from_slice(self.message.expose());
            self.message = grown.into();
        }
        self.message.expose_mut().extend_from_slice(data);
        Ok(())
    }

    pub(super) fn sign(self) -> Result<Secret<Vec<u8>>, ErrorCode> {
        let parameter =
            wire::decode(&self.parameter).map_err(|Malformed| ErrorCode::GeneralError)?;
        signature::sign(
            &self.mechanism,
            &parameter,
            &self.key,
            self.message.expose(),
        )
    }
}
