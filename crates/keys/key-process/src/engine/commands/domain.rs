//! The lifecycle of the domain: initialization, unsealing, and changes to its ring (the set of
//! domain keys). No change takes effect before the new seal, the content of `hsm.seal`, is durable.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_crypto::exchange::seal_to;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::status::{Phase, SealKind, Status};
use strongroom_key_protocol::wire::List;

use crate::engine::anchor::{self, StatementSigner};
use crate::engine::{ControlState, KeyEngine, Outcome, Pending, WorkingMemory};
use crate::keys::domain::Domain;
use crate::keys::seal::{self, Contents, Seal};

impl KeyEngine {
    pub(in crate::engine) fn get_status(&self, _: api::GetStatus) -> Outcome<Status> {
        let control = self.control();
        let opened = self.opened();
        let phase = match (&self.self_tests_passed, &opened, &control.seal) {
            (None, _, _) => Phase::Failed,
            (_, Some(_), _) => Phase::Open,
            (_, None, Some(_)) => Phase::Sealed,
            (_, None, None) => Phase::Empty,
        };
        let seal = control.seal.as_deref();
        let (shares_given, shares_needed) =
            seal.map_or((0, 0), |seal| seal.share_progress(&control.shares));
        let is_opened = |index: usize| {
            control
                .public_keys
                .get(index)
                .is_some_and(|it| control.has_key(it))
        };
        Ok(Status {
            phase,
            exchange_key: self.recipient.public(),
            domain: seal.map_or([0; 16], Seal::domain_id),
            slots: List(seal.map_or_else(Vec::new, |seal| seal.slots(is_opened))),
            unsealed_by: control.unsealed_by.clone(),
            seal_version: seal.map_or(0, Seal::version),
            shares_needed,
            shares_given,
            epoch: opened
                .as_ref()
                .map_or(0, |opened| opened.domain.current_epoch()),
            epochs: List(
                opened
                    .as_ref()
                    .map_or_else(Vec::new, |opened| opened.domain.epochs()),
            ),
            self_tests_passed: self.self_tests_passed.unwrap_or(0),
            protections: List((self.protections)()),
        })
    }

    pub(in crate::engine) fn initialize(
        &self,
        command: api::Initialize<'_>,
    ) -> Outcome<api::PendingChange> {
        self.with_memory(|memory| self.initialize_with(&command, memory))
    }

    fn initialize_with(
        &self,
        command: &api::Initialize<'_>,
        memory: &mut dyn WorkingMemory,
    ) -> Outcome<api::PendingChange> {
        let mut control = self.control();
        if control.seal.is_some() || control.pending.is_some() {
            return Err(Code::NotEmpty);
        }
        let plan = self.seal_plan(command)?;
        let domain = Domain::generate(&*self.random);
        let (seal, key, shares) = Seal::create(&domain, plan, memory, &*self.random)?;
        let shares = shares
            .iter()
            .map(|share| seal_to(&command.recipient, api::PURPOSE_SHARE, share.expose()))
            .collect::<Result<_, _>>()
            .map_err(|_| Code::Malformed)?;
        let first = anchor::first_of([0; 32], seal.version());
        let statement = StatementSigner::new(&domain).sign(first);
        let public_keys = vec![key.public()];
        control.slot_keys = vec![key];
        let pending = Pending {
            seal,
            contents: Contents {
                domain,
                public_keys,
            },
            shares,
            first: Some(first),
        };
        Ok(control.propose(pending, statement))
    }

    fn seal_plan(&self, command: &api::Initialize<'_>) -> Outcome<seal::Plan> {
        match command.kind {
            SealKind::KeyFile => Ok(seal::Plan::KeyFile(self.open_box(command.secret)?)),
            SealKind::Passphrase => Ok(seal::Plan::Passphrase(self.open_box(command.secret)?)),
            SealKind::Shares if command.secret.is_empty() => Ok(seal::Plan::Shares {
                threshold: command.threshold,
                shares: command.shares,
            }),
            SealKind::Shares | SealKind::Tpm | SealKind::Pkcs11 => Err(Code::Malformed),
        }
    }

    pub(in crate::engine) fn load_seal(&self, command: api::LoadSeal<'_>) -> Outcome<()> {
        let mut control = self.control();
        if control.seal.is_some() || control.pending.is_some() {
            return Err(Code::NotEmpty);
        }
        control.seal = Some(Arc::new(Seal::parse(command.seal)?));
        Ok(())
    }

    pub(in crate::engine) fn unseal(
        &self,
        command: api::Unseal<'_>,
    ) -> Outcome<api::UnsealProgress> {
        let secret = self.open_box(command.secret)?;
        self.with_memory(|memory| {
            let mut control = self.control();
            if self.opened().is_some() {
                return Err(Code::NotEmpty);
            }
            let seal = control.seal.clone().ok_or(Code::Sealed)?;
            let (progress, unsealed) = seal.unseal(&secret, &mut control.shares, memory)?;
            if let Some(unsealed) = unsealed {
                control.shares.clear();
                control.unsealed_by = unsealed.slot;
                control.slot_keys = vec![unsealed.key];
                self.publish(&mut control, unsealed.contents);
            }
            Ok(progress)
        })
    }

    pub(in crate::engine) fn confirm(&self, command: api::Confirm) -> Outcome<api::Confirmed> {
        let mut control = self.control();
        let pending = control
            .pending
            .take_if(|pending| pending.seal.version() == command.version)
            .ok_or(Code::NothingPending)?;
        control.seal = Some(Arc::new(pending.seal));
        self.publish(&mut control, pending.contents);
        if let Some(first) = &pending.first {
            self.anchor.begin(first);
        }
        Ok(api::Confirmed {
            shares: List(pending.shares),
        })
    }

    pub(in crate::engine) fn abandon(&self, command: api::Abandon) -> Outcome<()> {
        let mut control = self.control();
        control
            .pending
            .take_if(|pending| pending.seal.version() == command.version)
            .ok_or(Code::NothingPending)?;
        Ok(())
    }

    pub(in crate::engine) fn rotate_domain(
        &self,
        _: api::RotateDomain,
    ) -> Outcome<api::PendingChange> {
        self.change_ring(|domain| domain.with_next_epoch(&*self.random))
    }

    pub(in crate::engine) fn retire_epoch(
        &self,
        command: api::RetireEpoch,
    ) -> Outcome<api::PendingChange> {
        self.change_ring(|domain| domain.without_epoch(command.epoch))
    }

    pub(in crate::engine) fn adopt_seal(&self, command: api::AdoptSeal<'_>) -> Outcome<()> {
        let mut control = self.control();
        if let Some((seal, contents)) = self.open_successor(&control, command.seal)? {
            (control.seal, control.pending) = (Some(Arc::new(seal)), None);
            self.publish(&mut control, contents);
        }
        Ok(())
    }

    pub(in crate::engine) fn check_seal(&self, command: api::CheckSeal<'_>) -> Outcome<()> {
        self.open_successor(&self.control(), command.seal).map(drop)
    }

    /// Decrypts `bytes` as a later version of the seal in use. Returns `None` if they are the seal
    /// in use itself.
    fn open_successor(
        &self,
        control: &ControlState,
        bytes: &[u8],
    ) -> Outcome<Option<(Seal, Contents)>> {
        let current = self.unsealed()?;
        let seal = Seal::parse(bytes)?;
        let in_use = control.seal.as_ref().ok_or(Code::Sealed)?;
        if in_use.to_bytes() == bytes {
            return Ok(None);
        }
        let contents = in_use.open_successor(&seal, &current.domain, &control.slot_keys)?;
        Ok(Some((seal, contents)))
    }

    fn change_ring(
        &self,
        change: impl FnOnce(&Domain) -> Option<Domain>,
    ) -> Outcome<api::PendingChange> {
        let mut control = self.control();
        let current = self.open()?;
        if control.pending.is_some() {
            return Err(Code::ChangePending);
        }
        let contents = Contents {
            domain: change(&current.domain).ok_or(Code::EpochRefused)?,
            public_keys: control.public_keys.clone(),
        };
        let seal = control
            .seal
            .as_ref()
            .ok_or(Code::Sealed)?
            .with_ring_of(&contents, &*self.random)?;
        let pending = Pending {
            seal,
            contents,
            shares: Vec::new(),
            first: None,
        };
        Ok(control.propose(pending, Vec::new()))
    }

    pub(in crate::engine) fn get_store_keys(
        &self,
        _: api::GetStoreKeys,
    ) -> Outcome<api::StoreKeys> {
        let opened = self.unsealed()?;
        let domain = &opened.domain;
        Ok(api::StoreKeys {
            seal: domain.derived(b"strongroom store-seal v1"),
            name: domain.derived(b"strongroom store-name v1"),
            anchor: domain.derived(b"strongroom store-anchor v1"),
        })
    }

    pub(super) fn open_box(&self, sealed: &[u8]) -> Outcome<Secret<Vec<u8>>> {
        self.recipient
            .open(api::PURPOSE_UNSEAL, sealed)
            .map_err(|_| Code::Malformed)
    }
}
