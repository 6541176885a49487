//! Proofs that an operator has a passphrase or enough shares. A proof is encrypted to the key
//! process, and bound to one request and one challenge. The service that relays it can therefore
//! neither read it, nor use it for another request, nor use it twice.

use std::collections::VecDeque;

use strongroom_base::{Random, Secret};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::exchange::{InvalidPublicKey, Recipient, seal_to};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::BackupKeys;
use strongroom_key_protocol::slot::{Challenge, Proof, SlotChange};
use strongroom_key_protocol::wire::{List, decode, encode};

/// How many unused challenges stay valid. This exceeds the admin socket's number of connections, so
/// concurrent operators do not displace each other's challenges.
const CHALLENGES_MAX: usize = 32;

/// The request that a proof authorizes.
#[derive(Clone, Copy)]
pub enum Subject<'s> {
    /// A change of the slots, which the key process makes.
    Slots(&'s SlotChange),
    /// A change that the service makes, as the SHA-256 digest of its description.
    Recovery(&'s [u8]),
    /// The recovery of keys from a backup.
    Backup(&'s BackupKeys),
}

strongroom_key_protocol::message! {
    /// The plaintext of a proof.
    Secrets {
        /// Shares, or the spellings of a passphrase to try.
        current: List<Secret<Vec<u8>>>,
        /// The secret of a new slot, or the encoded list of a backup's secrets; otherwise empty.
        new: Secret<Vec<u8>>,
    }
}

impl Secrets {
    /// Returns the proof for `subject` that answers `challenge`.
    ///
    /// # Errors
    /// [`InvalidPublicKey`] if the challenge has no valid exchange key.
    pub fn prove(
        &self,
        challenge: &Challenge,
        subject: Subject<'_>,
    ) -> Result<Proof, InvalidPublicKey> {
        let plaintext = Secret::new(encode(self));
        let purpose = subject.purpose(&challenge.nonce);
        Ok(Proof {
            nonce: challenge.nonce,
            sealed: seal_to(&challenge.exchange_key, &purpose, plaintext.expose())?,
        })
    }
}

impl Subject<'_> {
    fn purpose(self, nonce: &[u8; 16]) -> Vec<u8> {
        let digest = match self {
            Self::Slots(change) => sha256(&[&[1], &encode(change)]),
            Self::Recovery(request) => sha256(&[&[2], request]),
            Self::Backup(keys) => sha256(&[&[3], &encode(keys)]),
        };
        [b"strongroom proof v1".as_slice(), nonce, &digest].concat()
    }
}

/// The nonces that the key process has issued and no proof has used.
#[derive(Default)]
pub(crate) struct Challenges(VecDeque<[u8; 16]>);

impl Challenges {
    pub(crate) fn issue(&mut self, recipient: &Recipient, random: &dyn Random) -> Challenge {
        let mut nonce = [0; 16];
        random.fill(&mut nonce);
        self.0.truncate(CHALLENGES_MAX - 1);
        self.0.push_front(nonce);
        Challenge {
            exchange_key: recipient.public(),
            nonce,
        }
    }

    /// Decrypts a proof for `subject`, and spends its challenge whatever the result.
    pub(crate) fn redeem(
        &mut self,
        recipient: &Recipient,
        proof: &Proof,
        subject: Subject<'_>,
    ) -> Result<Secrets, Code> {
        let index = self.0.iter().position(|nonce| *nonce == proof.nonce);
        self.0.remove(index.ok_or(Code::ProofRefused)?);
        let plaintext = recipient.open(&subject.purpose(&proof.nonce), &proof.sealed);
        let plaintext = plaintext.map_err(|_| Code::ProofRefused)?;
        decode(plaintext.expose()).map_err(|_| Code::Malformed)
    }
}
