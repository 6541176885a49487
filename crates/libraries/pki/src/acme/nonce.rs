//! Anti-replay nonces (RFC 8555 §6.5) in constant memory.
//!
//! A nonce is a counter with a MAC. One bit for each of the most recent counters records whether it
//! is still unused; older nonces are rejected, and clients then retry with a new one.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_crypto::hmac::HmacSha256;

use super::base64url;

/// The number of most recent nonces that can be redeemed.
const WINDOW: u64 = 1 << 20;

/// Issues nonces, and accepts each at most once.
pub struct Nonces {
    key: HmacSha256,
    issued: u64,
    unused: Vec<u8>,
}

impl Nonces {
    /// Returns a source whose nonces no source with another random `key` accepts.
    pub fn new(key: &[u8; 32]) -> Self {
        Self {
            key: HmacSha256::new(key),
            issued: 0,
            unused: vec![0; position(WINDOW - 1).0 + 1],
        }
    }

    /// Returns a new nonce.
    pub fn issue(&mut self) -> String {
        let (index, bit) = position(self.issued);
        if let Some(byte) = self.unused.get_mut(index) {
            *byte |= bit;
        }
        let counter = self.issued.to_be_bytes();
        self.issued += 1;
        base64url(&[&counter[..], &self.key.sign(&[&counter])].concat())
    }

    /// Returns whether `nonce` was issued here and is unused, and marks it as used.
    pub fn redeem(&mut self, nonce: &str) -> bool {
        let Some(counter) = self.verify(nonce).filter(|it| it + WINDOW >= self.issued) else {
            return false;
        };
        let (index, bit) = position(counter);
        self.unused.get_mut(index).is_some_and(|byte| {
            let was_unused = *byte & bit != 0;
            *byte &= !bit;
            was_unused
        })
    }

    fn verify(&self, nonce: &str) -> Option<u64> {
        let bytes = URL_SAFE_NO_PAD.decode(nonce).ok()?;
        let (counter, tag) = bytes.split_first_chunk::<8>()?;
        self.key.verify(&[counter], tag).ok()?;
        Some(u64::from_be_bytes(*counter))
    }
}

/// Returns the index of a counter's byte, and its bit.
fn position(counter: u64) -> (usize, u8) {
    let index = usize::try_from(counter % WINDOW / 8).unwrap_or_default();
    (index, 1 << (counter % 8))
}

#[cfg(test)]
mod tests {
    use super::{Nonces, WINDOW};

    #[test]
    fn a_nonce_is_accepted_once_and_only_by_its_source() {
        let mut nonces = Nonces::new(&[1; 32]);
        let (first, second) = (nonces.issue(), nonces.issue());
        assert!(!nonces.redeem(&Nonces::new(&[2; 32]).issue()));
        assert!(!nonces.redeem(""));
        assert!(nonces.redeem(&second) && nonces.redeem(&first));
        assert!(!nonces.redeem(&first));
    }

    #[test]
    fn a_used_nonce_stays_used_when_its_bit_is_reused() {
        let mut nonces = Nonces::new(&[1; 32]);
        let old = nonces.issue();
        assert!(nonces.redeem(&old));
        nonces.issued = WINDOW;
        let new = nonces.issue();
        assert!(!nonces.redeem(&old));
        assert!(nonces.redeem(&new));
    }
}
