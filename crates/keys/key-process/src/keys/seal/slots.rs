//! Format 3 of `hsm.seal`. Every version has a new random *seal key*, which is encrypted to the
//! X25519 public key of each slot. So a change needs no slot's secret, and a removed slot opens no
//! later version. The seal key encrypts the root key, the slots' public keys and the ring of domain
//! keys. See `docs/design/slots.md`.

use strongroom_base::{Random, Secret};
use strongroom_crypto::exchange::{PUBLIC_BYTES, Recipient, seal_to};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::{aead, kdf};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::slot::{NODE_LENGTH_MAX, SLOTS_MAX, SlotInfo, is_valid_name};
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::{Field, List, Malformed, Reader, decode};

use super::method::{KeyEncryptionKey, Method};
use super::single::RING_SALT_LENGTH;
use super::{Contents, Format, NONCE_LENGTH, Plan, Seal, Shares, Slot, WorkingMemory};
use crate::keys::domain::{Domain, random_key};

const PURPOSE_SEAL_KEY: &[u8] = b"strongroom seal key v1";
/// Each seal key encrypts only one message, so the nonce can be constant.
const NONCE: [u8; NONCE_LENGTH] = [0; NONCE_LENGTH];

/// The public key of a slot. It never leaves the key process: anyone who knew it could write a seal
/// that the slot opens.
pub type SlotPublicKey = [u8; PUBLIC_BYTES];

/// The X25519 key pair of a slot, derived from its secret.
pub struct SlotKey(Recipient);

impl SlotKey {
    pub(super) fn derive(kek: &KeyEncryptionKey) -> Self {
        let input = HmacSha256::new(kek.expose());
        let private = kdf::derive_key(&input, b"strongroom slot v1", &[]);
        Self(Recipient::from_private(private.expose()))
    }

    /// Returns the public half.
    pub fn public(&self) -> SlotPublicKey {
        self.0.public()
    }
}

impl Seal {
    /// Returns the next version with one more slot, and any shares that it generated. Updates
    /// `contents` to match.
    ///
    /// # Errors
    /// [`Code::SlotExists`], [`Code::SlotsFull`], [`Code::SecretInUse`], [`Code::DevelopmentSeal`];
    /// [`Code::Malformed`] if `info` or `secret` is invalid.
    pub fn with_slot(
        &self,
        contents: &mut Contents,
        info: SlotInfo,
        secret: Secret<Vec<u8>>,
        memory: &mut dyn WorkingMemory,
        random: &dyn Random,
    ) -> Result<(Self, Shares), Code> {
        if self.index_of(&info.name).is_ok() {
            return Err(Code::SlotExists);
        }
        if self.slots.len() >= SLOTS_MAX {
            return Err(Code::SlotsFull);
        }
        let plan = match info.kind {
            SealKind::Passphrase if self.has_passphrase(&secret, memory)? => {
                return Err(Code::SecretInUse);
            }
            SealKind::Passphrase => Plan::Passphrase(secret),
            SealKind::Shares if secret.expose().is_empty() => Plan::Shares {
                threshold: info.threshold,
                shares: info.shares,
            },
            SealKind::Shares => {
                let List(shares) = decode(secret.expose()).map_err(|Malformed| Code::Malformed)?;
                Plan::GivenShares {
                    threshold: info.threshold,
                    shares,
                }
            }
            SealKind::Tpm => Plan::Tpm(secret, info.hardware.clone()),
            SealKind::Pkcs11 => Plan::Pkcs11(secret, info.hardware.clone()),
            SealKind::KeyFile => return Err(Code::Malformed),
        };
        let (method, kek, shares) = Method::prepare(&self.domain, plan, memory, random)?;
        let slot = Slot {
            name: info.name.clone(),
            node: info.node.clone(),
            is_tested: false,
            method,
            key_box: Vec::new(),
        };
        // A slot drops the fields that its kind does not use. Comparing its description with `info`
        // therefore rejects a request that sets such a field.
        if !slot.is_valid() || slot.info() != info {
            return Err(Code::Malformed);
        }
        let mut slots = self.slots.clone();
        slots.push(slot);
        contents.public_keys.push(SlotKey::derive(&kek).public());
        Ok((self.next_with_slots(slots, contents, random)?, shares))
    }

    /// Returns the next version without the slot `name`. Updates `contents` to match.
    ///
    /// # Errors
    /// [`Code::NoSuchSlot`], [`Code::LastRecoverySlot`].
    pub fn without_slot(
        &self,
        contents: &mut Contents,
        name: &str,
        random: &dyn Random,
    ) -> Result<Self, Code> {
        let index = self.index_of(name)?;
        let mut slots = self.slots.clone();
        slots.remove(index);
        if !slots.iter().any(Slot::can_recover) {
            return Err(Code::LastRecoverySlot);
        }
        contents.public_keys.remove(index);
        self.next_with_slots(slots, contents, random)
    }

    /// Returns the next version, in which the slot `name` is marked as tested: an operator has
    /// shown that its secret works.
    ///
    /// # Errors
    /// [`Code::DevelopmentSeal`].
    pub fn with_tested_slot(
        &self,
        contents: &Contents,
        name: &str,
        random: &dyn Random,
    ) -> Result<Self, Code> {
        let mut slots = self.slots.clone();
        for slot in &mut slots {
            slot.is_tested |= slot.name == name;
        }
        self.next_with_slots(slots, contents, random)
    }

    /// Returns the position of the slot `name`.
    ///
    /// # Errors
    /// [`Code::NoSuchSlot`].
    pub fn index_of(&self, name: &str) -> Result<usize, Code> {
        let index = self.slots.iter().position(|slot| slot.name == name);
        index.ok_or(Code::NoSuchSlot)
    }

    pub(super) fn next_with_slots(
        &self,
        mut slots: Vec<Slot>,
        contents: &Contents,
        random: &dyn Random,
    ) -> Result<Self, Code> {
        if slots.iter().any(Slot::is_key_file) {
            return Err(Code::DevelopmentSeal);
        }
        if slots.len() != contents.public_keys.len() {
            return Err(Code::SealUnreadable);
        }
        let seal_key = random_key(random);
        for (slot, public) in slots.iter_mut().zip(&contents.public_keys) {
            let sealed = seal_to(public, PURPOSE_SEAL_KEY, seal_key.expose());
            slot.key_box = sealed.map_err(|_| Code::SealUnreadable)?;
        }
        let mut next = Self {
            format: Format::Slots,
            version: self.version.saturating_add(1),
            domain: self.domain,
            slots,
            ring_salt: [0; RING_SALT_LENGTH],
            body: Vec::new(),
        };
        let parts = [
            contents.domain.root().expose().as_slice(),
            contents.public_keys.as_flattened(),
            contents.domain.ring_bytes().expose(),
        ]
        .concat();
        let (plaintext, bound) = (Secret::new(parts), next.bytes_before_contents());
        let body = &mut next.body;
        aead::seal(seal_key.expose(), &NONCE, &bound, plaintext.expose(), body);
        Ok(next)
    }

    /// Decrypts the seal's contents through `slot`. Returns `None` if `key` is not the key of
    /// `slot`.
    ///
    /// # Errors
    /// [`Code::SealUnreadable`] if `key` fits, but another part of the seal was altered.
    pub(super) fn open_slot(&self, slot: &Slot, key: &SlotKey) -> Result<Option<Contents>, Code> {
        let Ok(seal_key) = key.0.open(PURPOSE_SEAL_KEY, &slot.key_box) else {
            return Ok(None);
        };
        let contents = self.decrypt_contents(seal_key.expose());
        contents.map(Some).map_err(|Malformed| Code::SealUnreadable)
    }

    pub(super) fn open_with_any(&self, keys: &[SlotKey]) -> Result<Contents, Code> {
        for key in keys {
            for slot in &self.slots {
                if let Some(contents) = self.open_slot(slot, key)? {
                    return Ok(contents);
                }
            }
        }
        Err(Code::NoOpenedSlot)
    }

    fn decrypt_contents(&self, seal_key: &[u8]) -> Result<Contents, Malformed> {
        let seal_key = seal_key.try_into().map_err(|_| Malformed)?;
        let plaintext = aead::open(seal_key, &NONCE, &self.bytes_before_contents(), &self.body);
        let plaintext = plaintext.map_err(|_| Malformed)?;
        let mut reader = Reader::new(plaintext.expose());
        let root = reader.field()?;
        let public_keys = self.slots.iter().map(|_| reader.field());
        let public_keys = public_keys.collect::<Result<_, _>>()?;
        Ok(Contents {
            domain: Domain::restore(self.domain, root, reader.rest())?,
            public_keys,
        })
    }

    /// The associated data of the contents: every byte before them.
    pub(super) fn bytes_before_contents(&self) -> Vec<u8> {
        let mut out = self.header(Format::Slots.number());
        self.version.write(&mut out);
        List(self.slots.clone()).write(&mut out);
        out
    }

    pub(super) fn read_slots(domain: [u8; 16], reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let version = reader.field()?;
        let List::<Slot>(slots) = reader.field()?;
        let is_unique = |slot: &Slot| slots.iter().filter(|it| it.name == slot.name).count() == 1;
        if slots.len() > SLOTS_MAX
            || !slots.iter().any(Slot::can_recover)
            || !slots.iter().all(|slot| slot.is_valid() && is_unique(slot))
        {
            return Err(Malformed);
        }
        Ok(Self {
            format: Format::Slots,
            version,
            domain,
            slots,
            ring_salt: [0; RING_SALT_LENGTH],
            body: reader.field()?,
        })
    }
}

impl Slot {
    /// Returns whether operators are known to be able to open this slot on any machine.
    fn can_recover(&self) -> bool {
        self.is_tested && !self.method.kind().is_hardware()
    }

    fn is_key_file(&self) -> bool {
        self.method.kind() == SealKind::KeyFile
    }

    /// Returns whether the slot is well formed. Control characters are refused, because the names
    /// of the slot and its node are shown on terminals before the seal is authenticated.
    fn is_valid(&self) -> bool {
        is_valid_name(&self.name)
            && self.node.len() <= NODE_LENGTH_MAX
            && !self.node.contains(char::is_control)
            && !self.is_key_file()
    }
}

impl Field<'_> for Slot {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            name: reader.field()?,
            node: reader.field()?,
            is_tested: reader.field()?,
            method: reader.field()?,
            key_box: reader.field()?,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.name.write(out);
        self.node.write(out);
        self.is_tested.write(out);
        self.method.write(out);
        self.key_box.write(out);
    }
}
