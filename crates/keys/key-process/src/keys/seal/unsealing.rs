//! Finds the slot that a secret opens. A share identifies its slot by its digest; any other secret
//! is tried on each slot that could accept it.

use std::collections::BTreeMap;

use strongroom_base::Secret;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{UnsealOutcome, UnsealProgress};
use strongroom_key_protocol::slot::SECRETS_MAX;
use strongroom_key_protocol::status::SealKind;

use super::method::{Method, combine};
use super::{Contents, Format, NoMemory, Seal, Slot, SlotKey, Unsealed, WorkingMemory};
use crate::share::UnsealShare;

/// The valid shares given so far, by digest. They may belong to several slots.
#[derive(Default)]
pub struct ShareCollector(BTreeMap<[u8; 32], UnsealShare>);

impl ShareCollector {
    /// Discards all collected shares.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    fn of<'c>(&'c self, slot: &'c Slot) -> impl Iterator<Item = &'c UnsealShare> {
        slot.digests().iter().filter_map(|it| self.0.get(it))
    }

    /// Returns how many shares of `slot` were given, and how many it needs.
    fn progress(&self, slot: &Slot) -> (u8, u8) {
        let given = u8::try_from(self.of(slot).count()).unwrap_or(u8::MAX);
        match slot.method {
            Method::Shares { threshold, .. } => (given, threshold),
            _ => (0, 0),
        }
    }

    fn combine(&self, slot: &Slot, threshold: u8) -> Option<Secret<[u8; 32]>> {
        combine(threshold, self.of(slot))
    }
}

impl Seal {
    /// Tries one secret or share. Returns the progress, and the seal's contents once a slot opens.
    ///
    /// # Errors
    /// [`Code::Busy`] if there is no memory to hash a passphrase, and [`Code::SealUnreadable`] if
    /// the Argon2 costs are invalid or the seal was altered.
    pub fn unseal(
        &self,
        secret: &Secret<Vec<u8>>,
        shares: &mut ShareCollector,
        memory: &mut dyn WorkingMemory,
    ) -> Result<(UnsealProgress, Option<Unsealed>), Code> {
        let slots: Vec<_> = self.slots.iter().collect();
        self.offer(&slots, secret.expose(), shares, memory)
    }

    /// Opens one of the slots whose name and kind `is_accepted` accepts. It uses only `secrets`,
    /// and no shares that were collected earlier.
    ///
    /// # Errors
    /// [`Code::SecretWrong`], [`Code::TooFewShares`], and those of [`Seal::unseal`].
    pub fn open(
        &self,
        is_accepted: impl Fn(&str, SealKind) -> bool,
        secrets: &[Secret<Vec<u8>>],
        memory: &mut dyn WorkingMemory,
    ) -> Result<Unsealed, Code> {
        if secrets.len() > SECRETS_MAX {
            return Err(Code::Malformed);
        }
        let mut slots: Vec<_> = self.slots.iter().collect();
        slots.retain(|slot| is_accepted(&slot.name, slot.method.kind()));
        let mut shares = ShareCollector::default();
        let mut is_wrong = secrets.is_empty();
        for secret in secrets {
            match self.offer(&slots, secret.expose(), &mut shares, memory)? {
                (_, Some(unsealed)) => return Ok(unsealed),
                (progress, None) => {
                    is_wrong |= matches!(
                        progress.outcome,
                        UnsealOutcome::SecretWrong | UnsealOutcome::ShareWrong
                    );
                }
            }
        }
        Err(match is_wrong {
            true => Code::SecretWrong,
            false => Code::TooFewShares,
        })
    }

    /// As [`Seal::unseal`], but accepts only a share of the slot `name`.
    ///
    /// # Errors
    /// [`Code::NoSuchSlot`], and [`Code::SealUnreadable`] if the seal was altered.
    pub fn offer_share(
        &self,
        name: &str,
        share: &Secret<Vec<u8>>,
        shares: &mut ShareCollector,
    ) -> Result<(UnsealProgress, Option<Unsealed>), Code> {
        let slot = self.shares_slot(name)?;
        self.offer(&[slot], share.expose(), shares, &mut NoMemory)
    }

    /// Opens the slot `name`, which uses shares, with one of the slot keys in `keys`. The slot's
    /// key is among them only if enough of its shares were given earlier.
    ///
    /// # Errors
    /// [`Code::NoSuchSlot`], [`Code::TooFewShares`].
    pub fn open_shares_slot(&self, name: &str, keys: &[SlotKey]) -> Result<Contents, Code> {
        let slot = self.shares_slot(name)?;
        for key in keys {
            if let Some(contents) = self.open_slot(slot, key)? {
                return Ok(contents);
            }
        }
        Err(Code::TooFewShares)
    }

    fn shares_slot(&self, name: &str) -> Result<&Slot, Code> {
        let mut slots = self.slots.iter();
        let found = slots.find(|it| it.name == name && it.method.kind() == SealKind::Shares);
        found.ok_or(Code::NoSuchSlot)
    }

    /// Returns the shares given and needed, for the slot that has received the most.
    pub fn share_progress(&self, shares: &ShareCollector) -> (u8, u8) {
        let progress = self.slots.iter().map(|slot| shares.progress(slot));
        progress.max().unwrap_or_default()
    }

    pub(super) fn has_passphrase(
        &self,
        passphrase: &Secret<Vec<u8>>,
        memory: &mut dyn WorkingMemory,
    ) -> Result<bool, Code> {
        let mut slots: Vec<_> = self.slots.iter().collect();
        slots.retain(|slot| slot.method.kind() == SealKind::Passphrase);
        Ok(self
            .try_each(&slots, passphrase.expose(), memory)?
            .is_some())
    }

    fn offer(
        &self,
        slots: &[&Slot],
        secret: &[u8],
        shares: &mut ShareCollector,
        memory: &mut dyn WorkingMemory,
    ) -> Result<(UnsealProgress, Option<Unsealed>), Code> {
        let report = |outcome, share, (given, needed)| UnsealProgress {
            outcome,
            share,
            given,
            needed,
        };
        let verdict = |unsealed: &Option<Unsealed>| match unsealed {
            Some(_) => UnsealOutcome::Opened,
            None => UnsealOutcome::SecretWrong,
        };
        let Ok(share) = UnsealShare::from_bytes(secret) else {
            let unsealed = self.try_each(slots, secret, memory)?;
            let progress = report(verdict(&unsealed), 0, self.share_progress(shares));
            return Ok((progress, unsealed));
        };
        let (number, digest) = (share.number, sha256(&[secret]));
        let Some(slot) = slots.iter().find(|slot| slot.digests().contains(&digest)) else {
            let progress = self.share_progress(shares);
            return Ok((report(UnsealOutcome::ShareWrong, number, progress), None));
        };
        let is_known = shares.0.insert(digest, share).is_some();
        let (given, needed) = shares.progress(slot);
        let (outcome, unsealed) = if is_known {
            (UnsealOutcome::ShareKnown, None)
        } else if given < needed {
            (UnsealOutcome::ShareAccepted, None)
        } else {
            let unsealed = match shares.combine(slot, needed) {
                Some(secret) => self.try_slot(slot, secret.expose(), &mut NoMemory)?,
                None => None,
            };
            (verdict(&unsealed), unsealed)
        };
        Ok((report(outcome, number, (given, needed)), unsealed))
    }

    /// Tries a secret that is not a share. Passphrase slots come last, because they are slow.
    fn try_each(
        &self,
        slots: &[&Slot],
        secret: &[u8],
        memory: &mut dyn WorkingMemory,
    ) -> Result<Option<Unsealed>, Code> {
        let mut slots = slots.to_vec();
        slots.retain(|slot| slot.method.kind() != SealKind::Shares);
        slots.sort_unstable_by_key(|slot| slot.method.kind() == SealKind::Passphrase);
        for slot in slots {
            if let Some(unsealed) = self.try_slot(slot, secret, memory)? {
                return Ok(Some(unsealed));
            }
        }
        Ok(None)
    }

    pub(super) fn try_slot(
        &self,
        slot: &Slot,
        secret: &[u8],
        memory: &mut dyn WorkingMemory,
    ) -> Result<Option<Unsealed>, Code> {
        let kek = slot.method.derive_key(&self.domain, secret, memory)?;
        let key = SlotKey::derive(&kek);
        let contents = match self.format {
            Format::Single => self.open_single(slot, &kek).map(|domain| Contents {
                domain,
                public_keys: vec![key.public()],
            }),
            Format::Slots => self.open_slot(slot, &key)?,
        };
        Ok(contents.map(|contents| Unsealed {
            contents,
            slot: slot.name.clone(),
            key,
        }))
    }
}

impl Slot {
    fn digests(&self) -> &[[u8; 32]] {
        match &self.method {
            Method::Shares { digests, .. } => &digests.0,
            _ => &[],
        }
    }
}
