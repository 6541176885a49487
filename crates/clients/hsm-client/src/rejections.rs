//! The credentials that an HSM has rejected in this process.
//!
//! An application that retries often creates a new client each time, so the record is global. It
//! has no lock, which a child could inherit from `fork` while it is held.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicU16, Ordering};

use strongroom_key_protocol::application::Login;

use crate::Cluster;

/// A rejection replaces an earlier one in the same slot.
static SLOTS: [AtomicU16; 256] = [const { AtomicU16::new(0) }; 256];

/// A hash of credentials. A wrong password may resemble the right one, so it has only 24 bits.
pub(crate) struct Fingerprint {
    slot: &'static AtomicU16,
    value: u16,
}

impl Fingerprint {
    #[allow(clippy::indexing_slicing, reason = "there is a slot for each byte")]
    pub(crate) fn of(cluster: &Cluster, login: &Login<'_>) -> Self {
        let mut hasher = DefaultHasher::new();
        (
            &cluster.endpoints,
            login.role as u8,
            login.name,
            login.password,
        )
            .hash(&mut hasher);
        let [slot, high, low, ..] = hasher.finish().to_be_bytes();
        Self {
            slot: &SLOTS[usize::from(slot)],
            value: u16::from_be_bytes([high, low]).max(1),
        }
    }

    pub(crate) fn was_rejected(&self) -> bool {
        self.slot.load(Ordering::Relaxed) == self.value
    }

    pub(crate) fn record_rejection(&self) {
        self.slot.store(self.value, Ordering::Relaxed);
    }

    pub(crate) fn record_success(&self) {
        if self.was_rejected() {
            self.slot.store(0, Ordering::Relaxed);
        }
    }
}
