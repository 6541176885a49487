//! Changes the slots of `hsm.seal`, and verifies the [proofs](crate::proof) with which operators
//! show that they have a slot's secret. Hashing a passphrase is slow, so it never happens while the
//! `control` lock is held: `GetStatus` and every commit to the store would have to wait for it.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_crypto::exchange::seal_to;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{self as api, SlotsChanged};
use strongroom_key_protocol::slot::{Challenge, Proof, Proven, SlotChange};
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::List;

use crate::engine::{KeyEngine, Outcome, Pending};
use crate::keys::seal::{Seal, Unsealed, WorkingMemory};
use crate::proof::Subject;

/// The result of verifying a proof.
pub(super) struct Authority {
    /// The seal that the proof's secret opened.
    seal: Arc<Seal>,
    pub(super) unsealed: Unsealed,
    pub(super) new_secret: Secret<Vec<u8>>,
}

impl KeyEngine {
    pub(in crate::engine) fn new_challenge(&self, _: api::NewChallenge) -> Outcome<Challenge> {
        self.open()?;
        Ok(self
            .control()
            .challenges
            .issue(&self.recipient, &*self.random))
    }

    pub(in crate::engine) fn verify_proof(&self, command: api::VerifyProof<'_>) -> Outcome<Proven> {
        let subject = Subject::Recovery(command.request);
        let authority = self.with_memory(|it| self.authorize(&command.proof, subject, it))?;
        let slot = authority.unsealed.slot;
        Ok(Proven { slot })
    }

    pub(in crate::engine) fn change_slots(
        &self,
        command: api::ChangeSlots,
    ) -> Outcome<SlotsChanged> {
        // Checked before the proof's single-use challenge is spent, so that the service can abandon
        // the pending change and retry with the same proof.
        if self.control().pending.is_some() {
            return Err(Code::ChangePending);
        }
        self.with_memory(|memory| self.propose_slots(command, memory))
    }

    pub(in crate::engine) fn open_slot(&self, command: api::OpenSlot) -> Outcome<()> {
        let seal = self.seal_in_use()?;
        seal.index_of(&command.name)?;
        let secrets = command.secrets.0.iter().map(|it| self.open_box(it));
        let secrets = secrets.collect::<Outcome<Vec<_>>>()?;
        let is_named = |name: &str, _| name == command.name;
        let unsealed = self.with_memory(|memory| seal.open(is_named, &secrets, memory))?;
        self.control().remember(unsealed.key);
        Ok(())
    }

    pub(in crate::engine) fn offer_share(
        &self,
        command: api::OfferShare<'_>,
    ) -> Outcome<api::UnsealProgress> {
        self.open()?;
        let share = self.open_box(command.secret)?;
        let mut control = self.control();
        let seal = control.seal.clone().ok_or(Code::Sealed)?;
        let (progress, unsealed) =
            seal.offer_share(&command.name, &share, &mut control.shares_in_test)?;
        if let Some(unsealed) = unsealed {
            control.shares_in_test.clear();
            control.remember(unsealed.key);
        }
        Ok(progress)
    }

    /// Proposes a seal in which a slot of Shamir shares is marked as tested. No proof is checked:
    /// the change needs the slot's key, which this process has only after it was given enough
    /// shares.
    pub(in crate::engine) fn mark_shares_tested(
        &self,
        command: api::MarkSharesTested,
    ) -> Outcome<api::PendingChange> {
        self.open()?;
        let mut control = self.control();
        if control.pending.is_some() {
            return Err(Code::ChangePending);
        }
        let seal = control.seal.clone().ok_or(Code::Sealed)?;
        let contents = seal.open_shares_slot(&command.name, &control.slot_keys)?;
        let pending = Pending {
            seal: seal.with_tested_slot(&contents, &command.name, &*self.random)?,
            contents,
            shares: Vec::new(),
            first: None,
        };
        Ok(control.propose(pending, Vec::new()))
    }

    fn propose_slots(
        &self,
        command: api::ChangeSlots,
        memory: &mut dyn WorkingMemory,
    ) -> Outcome<SlotsChanged> {
        let subject = Subject::Slots(&command.change);
        let Authority {
            seal,
            unsealed,
            new_secret,
        } = self.authorize(&command.proof, subject, memory)?;
        let (mut contents, random) = (unsealed.contents, &*self.random);
        let (next, shares) = match command.change {
            SlotChange::Add { slot, recipient } => {
                let (next, shares) =
                    seal.with_slot(&mut contents, slot, new_secret, memory, random)?;
                let shares = shares
                    .iter()
                    .map(|share| seal_to(&recipient, api::PURPOSE_SHARE, share.expose()))
                    .collect::<Result<_, _>>();
                (next, shares.map_err(|_| Code::Malformed)?)
            }
            SlotChange::MarkTested(name) => {
                (seal.with_tested_slot(&contents, &name, random)?, Vec::new())
            }
            SlotChange::Remove(name) => {
                (seal.without_slot(&mut contents, &name, random)?, Vec::new())
            }
        };
        let mut control = self.control();
        let is_unchanged = control
            .seal
            .as_ref()
            .is_some_and(|it| Arc::ptr_eq(it, &seal));
        if !is_unchanged || control.pending.is_some() {
            return Err(Code::ProofRefused);
        }
        control.remember(unsealed.key);
        let pending = Pending {
            seal: next,
            contents,
            shares: Vec::new(),
            first: None,
        };
        Ok(SlotsChanged {
            pending: control.propose(pending, Vec::new()),
            authorized_by: unsealed.slot,
            shares: List(shares),
        })
    }

    pub(super) fn authorize(
        &self,
        proof: &Proof,
        subject: Subject<'_>,
        memory: &mut dyn WorkingMemory,
    ) -> Outcome<Authority> {
        let seal = self.seal_in_use()?;
        let secrets = (self.control().challenges).redeem(&self.recipient, proof, subject)?;
        // A hardware slot (TPM or PKCS#11) authorizes nothing. The service can get its secret from
        // the device, so knowing it does not prove that an operator has agreed.
        let is_accepted = |name: &str, kind: SealKind| match subject {
            _ if kind.is_hardware() => false,
            Subject::Slots(SlotChange::MarkTested(tested)) => name == tested,
            Subject::Slots(_) | Subject::Recovery(_) | Subject::Backup(_) => true,
        };
        let unsealed = seal.open(is_accepted, &secrets.current.0, memory)?;
        Ok(Authority {
            seal,
            unsealed,
            new_secret: secrets.new,
        })
    }

    fn seal_in_use(&self) -> Outcome<Arc<Seal>> {
        self.open()?;
        self.control().seal.clone().ok_or(Code::Sealed)
    }
}
