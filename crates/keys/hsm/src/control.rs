//! The HSM's side of the control protocol, with which the service unseals it, loads its records and
//! stores its transactions.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use strongroom_crypto::Unauthentic;
use strongroom_key_process::arena::with_root_keys;
use strongroom_key_process::keys::seal::Seal;
use strongroom_key_process::serve::{Answers, InLane};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::application::Role;
use strongroom_key_protocol::command::{PURPOSE_UNSEAL, UnsealProgress};
use strongroom_key_protocol::control::{self as api, Command};
use strongroom_key_protocol::frame::{RequestFrame, append_reply};
use strongroom_key_protocol::status::{Phase, Status};
use strongroom_key_protocol::wire::{self, Field, List, Malformed};

use crate::applications::Applications;
use crate::attempts::Attempts;
use crate::changes::{Change, CommitQueue, Edit, Head};
use crate::channel;
use crate::cluster::ClusterKeys;
use crate::cluster_certificates;
use crate::hsm::{ClusterState, Hsm, Loading, Startup};
use crate::lockouts::Lockouts;
use crate::read_set::ReadSet;
use crate::records::{Record, Records, USERS_MAX, identity};
use crate::users::{Password, User, Verifier};
use crate::vault::Vault;

/// The users of a new development cluster.
const INITIAL_USERS: &[(Role, &str)] = &[(Role::Admin, "admin"), (Role::CryptoUser, "user")];

type Outcome<T> = Result<T, Code>;

impl Answers for Hsm {
    fn handle(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) {
        let start = out.len();
        if let Err(code) = self.execute_control(request, out) {
            out.truncate(start);
            append_reply(out, request.id, code, |_| {});
        }
    }

    /// Each control socket has its own lane, so a command may block it indefinitely.
    fn handle_in_lane(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) -> InLane {
        self.handle(request, out);
        InLane::Done
    }

    fn wants_spare(&self) -> bool {
        false
    }

    fn make_spare(&self) {}

    fn is_over(&self) -> bool {
        (self.state.get()).is_some_and(|state| state.changes.is_terminated())
    }
}

impl Hsm {
    fn execute_control(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) -> Outcome<()> {
        if self.self_tests_passed.is_none() && request.command != api::GetStatus::NUMBER {
            return Err(Code::Failed);
        }
        match request.command {
            api::GetStatus::NUMBER => run(request, out, |api::GetStatus {}| Ok(self.status())),
            api::LoadSeal::NUMBER => run(request, out, |command| self.load_seal(&command)),
            api::Unseal::NUMBER => run(request, out, |command| {
                with_root_keys(|| self.unseal(&command))
            }),
            api::OpenCluster::NUMBER => run(request, out, |command| {
                with_root_keys(|| self.open_cluster(&command))
            }),
            api::CreateInitialUsers::NUMBER => {
                run(request, out, |command| self.create_initial_users(&command))
            }
            api::LoadRecords::NUMBER => run(request, out, |api::LoadRecords { records }| {
                self.load(&records.0, &[])
            }),
            api::CheckKeys::NUMBER => run(request, out, |command| self.check_keys(&command)),
            api::Serve::NUMBER => run(request, out, |command| self.serve(&command)),
            api::Apply::NUMBER => run(request, out, |command| self.apply(&command)),
            api::Stage::NUMBER => run(request, out, |command| self.stage(&command)),
            api::CatchUp::NUMBER => run(request, out, |command| self.catch_up(&command)),
            api::Lease::NUMBER => run(request, out, |api::Lease { until }| {
                self.lease.set(until);
                Ok(())
            }),
            api::GetUsage::NUMBER => run(request, out, |api::GetUsage {}| {
                let state = self.require_state()?;
                Ok(usage(state))
            }),
            api::TakeChanges::NUMBER => run(request, out, |api::TakeChanges {}| {
                loop {
                    self.require_state()?.changes.wait();
                    if let Some(changes) = self.take_changes()? {
                        return Ok(changes);
                    }
                }
            }),
            api::Confirm::NUMBER => run(request, out, |command: api::Confirm| {
                let state = self.require_state()?;
                state.changes.confirm(command.sequence, &state.records)
            }),
            api::Abandon::NUMBER => run(request, out, |command: api::Abandon| {
                self.require_state()?.changes.abandon(command.sequence)
            }),
            api::Commit::NUMBER => run(request, out, |command: api::Commit| {
                let state = self.require_state()?;
                state.changes.commit(command.sequence, &state.records)
            }),
            api::Release::NUMBER => run(request, out, |command: api::Release| {
                self.require_state()?.changes.release(command.sequence);
                Ok(())
            }),
            api::NoteUncopied::NUMBER => run(request, out, |api::NoteUncopied {}| {
                self.uncopied_count.fetch_add(1, Ordering::Relaxed);
                Ok(())
            }),
            api::TakeUses::NUMBER => run(request, out, |api::TakeUses { queue, limit }| {
                let label_of = |key| self.state.get()?.records().label_of(key);
                Ok(self.uses.take(&*self.clock, queue, limit, label_of))
            }),
            api::StopServing::NUMBER => run(request, out, |api::StopServing {}| {
                self.uses.stop();
                Ok(())
            }),
            api::DescribeKeys::NUMBER => run(request, out, |api::DescribeKeys { after, limit }| {
                Ok(self.require_state()?.records().describe_keys(after, limit))
            }),
            api::SetProtection::NUMBER => run(request, out, |command: api::SetProtection| {
                self.set_protection(command.is_protected)
            }),
            _ => Err(Code::UnknownCommand),
        }
    }

    /// Returns the next transaction for the service to commit, without blocking.
    ///
    /// # Errors
    /// [`Code::Sealed`] before the HSM serves, [`Code::ChangePending`] while the previous
    /// transaction is unsettled.
    pub fn take_changes(&self) -> Result<Option<api::Changes>, Code> {
        let state = self.require_state()?;
        let (clock, random) = (&*self.clock, &*self.random);
        state
            .changes
            .take(&state.records, &state.keys, clock, random)
    }

    /// Applies another HSM's transaction. That HSM checked only its own arena, and a stored
    /// transaction cannot be refused, so cached keys and then session state make room for the next.
    fn apply(&self, command: &api::Apply<'_>) -> Outcome<()> {
        let state = self.require_state()?;
        let uses_arena = state.changes.apply(command, &state.records, &state.keys)?;
        let is_memory_low = || self.budget.check_for_buffer().is_err();
        if uses_arena && is_memory_low() {
            state.vault.clear();
            state.applications.release_memory(is_memory_low);
        }
        Ok(())
    }

    fn stage(&self, command: &api::Stage<'_>) -> Outcome<()> {
        let Some(state) = self.state.get() else {
            return self.load(&command.records.0, &command.deleted.0);
        };
        let mut staged = state.staged.lock().unwrap_or_else(PoisonError::into_inner);
        let has_room = self.budget.check_for_staging(staged.bytes);
        has_room.map_err(|_| Code::NoRoom)?;
        staged.add(self.budget.heap(), (&state.records(), &state.keys), command)
    }

    /// Applies the staged records. As in [`Hsm::apply`], one transaction is never refused for lack
    /// of memory. A larger backlog that does not fit makes the service restart the HSM.
    fn catch_up(&self, command: &api::CatchUp<'_>) -> Outcome<()> {
        let state = self.require_state()?;
        let staged =
            std::mem::take(&mut *state.staged.lock().unwrap_or_else(PoisonError::into_inner));
        let growth = staged.arena_bytes;
        let is_memory_low = || self.budget.check_for_growth(growth).is_err();
        if growth > 0 && is_memory_low() {
            state.vault.clear();
            state.applications.release_memory(is_memory_low);
            if growth > api::RECORDS_LENGTH_MAX && is_memory_low() {
                return Err(Code::NoRoom);
            }
        }
        (state.changes).catch_up((staged, command.head), &state.records, &state.keys)
    }

    fn set_protection(&self, is_protected: bool) -> Outcome<()> {
        let Some(state) = self.state.get() else {
            let mut startup = self.startup();
            let loading = startup.loading.as_mut().ok_or(Code::Sealed)?;
            loading.records.set_protected(is_protected);
            return Ok(());
        };
        // A writer would make every command wait.
        if state.records().is_protected() != is_protected {
            let records = state.records.write();
            let mut records = records.unwrap_or_else(PoisonError::into_inner);
            records.set_protected(is_protected);
        }
        if is_protected {
            let now = self.clock.monotonic();
            let unlocks = state.lockouts.end_due(&state.records(), now);
            for unlock in unlocks {
                state.changes.submit(unlock);
            }
        }
        Ok(())
    }

    fn require_state(&self) -> Outcome<&ClusterState> {
        self.state.get().ok_or(Code::Sealed)
    }

    fn startup(&self) -> MutexGuard<'_, Startup> {
        self.startup.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_unsealed(&self, startup: &Startup) -> bool {
        startup.domain.is_some() || startup.loading.is_some() || self.state.get().is_some()
    }

    fn status(&self) -> Status {
        let startup = self.startup();
        let phase = match (
            self.self_tests_passed,
            self.is_unsealed(&startup),
            &startup.seal,
        ) {
            (None, _, _) => Phase::Failed,
            (_, true, _) => Phase::Open,
            (_, false, Some(_)) => Phase::Sealed,
            (_, false, None) => Phase::Empty,
        };
        let seal = startup.seal.as_ref();
        let (shares_given, shares_needed) =
            seal.map_or((0, 0), |seal| seal.share_progress(&startup.shares));
        Status {
            phase,
            exchange_key: self.recipient.public(),
            domain: seal.map_or([0; 16], Seal::domain_id),
            slots: List(seal.map_or_else(Vec::new, |seal| seal.slots(|_| false))),
            unsealed_by: String::new(),
            seal_version: seal.map_or(0, Seal::version),
            shares_needed,
            shares_given,
            epoch: 0,
            epochs: List(Vec::new()),
            self_tests_passed: self.self_tests_passed.unwrap_or(0),
            protections: List((self.protections)()),
        }
    }

    fn load_seal(&self, command: &api::LoadSeal<'_>) -> Outcome<()> {
        let mut startup = self.startup();
        let seal = Seal::parse(command.seal)?;
        let is_later = |loaded: &Seal| {
            loaded.domain_id() == seal.domain_id() && loaded.version() < seal.version()
        };
        if self.is_unsealed(&startup) || !startup.seal.as_ref().is_none_or(is_later) {
            return Err(Code::NotEmpty);
        }
        startup.seal = Some(seal);
        Ok(())
    }

    fn unseal(&self, command: &api::Unseal<'_>) -> Outcome<UnsealProgress> {
        let secret = self.recipient.open(PURPOSE_UNSEAL, command.secret);
        let secret = secret.map_err(|Unauthentic| Code::Malformed)?;
        let mut startup = self.startup();
        if self.is_unsealed(&startup) {
            return Err(Code::NotEmpty);
        }
        let Startup { seal, shares, .. } = &mut *startup;
        let seal = seal.as_ref().ok_or(Code::Sealed)?;
        let (progress, unsealed) = seal.unseal(&secret, shares, &mut **self.memory())?;
        if let Some(unsealed) = unsealed {
            shares.clear();
            startup.domain = Some(unsealed.contents.domain);
        }
        Ok(progress)
    }

    fn open_cluster(&self, command: &api::OpenCluster<'_>) -> Outcome<api::ClusterSeal> {
        let mut startup = self.startup();
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).map_err(|_| Code::Malformed);
        let (label, token_label) = (text(command.label)?, text(command.token_label)?);
        let domain = startup.domain.as_ref().ok_or(Code::Sealed)?;
        let (keys, seal) = if command.seal.is_empty() {
            ClusterKeys::generate(domain, &*self.random, command.mode).ok_or(Code::Failed)?
        } else {
            let opened = ClusterKeys::open(domain, command.seal);
            (
                opened.map_err(|Unauthentic| Code::SealUnreadable)?,
                Vec::new(),
            )
        };
        let public = keys.identity.public_spki();
        let certificates = cluster_certificates::issue(domain, &keys).ok_or(Code::Failed)?;
        // Drop the domain's root key and key ring, so that they are gone before any application
        // connects.
        startup.domain = None;
        startup.loading = Some(Loading {
            keys,
            label,
            token_label,
            created: command.created,
            is_for_development: command.is_for_development,
            records: Records::new(self.budget.heap()),
        });
        Ok(api::ClusterSeal {
            seal,
            public,
            certificates,
        })
    }

    fn create_initial_users(&self, command: &api::CreateInitialUsers<'_>) -> Outcome<api::Changes> {
        let startup = self.startup();
        let loading = startup.loading.as_ref().ok_or(Code::Sealed)?;
        if !loading.is_for_development || !loading.records.is_empty() {
            return Err(Code::NotEmpty);
        }
        let password =
            Password::for_storage(command.password, true).map_err(|_| Code::Malformed)?;
        let mut edits = Vec::new();
        for (index, (role, name)) in (1..).zip(INITIAL_USERS) {
            let (memory, random) = (&mut **self.memory(), &*self.random);
            let (id, _) = loading.records.next_user(random);
            let name = (*name).to_owned();
            let verifier = Verifier::new(&password, memory, random).map_err(|_| Code::NoRoom)?;
            let user = User::new((id, index), *role, name, verifier);
            edits.push(Edit::put(&loading.records, Record::User(Arc::new(user))));
        }
        let changes = CommitQueue::new(Head::default());
        changes.submit(Change {
            edits,
            reads: ReadSet::default(),
            event: None,
            // The transaction is returned in the reply, so nothing waits for its outcome.
            done: Box::new(|_| {}),
        });
        let (keys, clock) = (&loading.keys, &*self.clock);
        let taken = changes.take(&RwLock::default(), keys, clock, &*self.random)?;
        taken.ok_or(Code::Failed)
    }

    fn load(&self, records: &[api::StoredRecord<'_>], deleted: &[u64]) -> Outcome<()> {
        let mut startup = self.startup();
        let loading = startup.loading.as_mut().ok_or(Code::Sealed)?;
        for id in deleted {
            loading.records.remove(*id);
        }
        for stored in records {
            self.budget.check_for_loading().map_err(|_| Code::NoRoom)?;
            let record = Record::open(&loading.keys.records, stored.id, stored.value);
            let record = record.map_err(|Unauthentic| Code::TokenRefused)?;
            let identity = identity(stored.value).ok_or(Code::TokenRefused)?;
            loading.records.put(record, identity);
        }
        Ok(())
    }

    fn check_keys(&self, command: &api::CheckKeys<'_>) -> Outcome<u32> {
        let startup = self.startup();
        let keys = &startup.loading.as_ref().ok_or(Code::Sealed)?.keys;
        let mut count = 0;
        for stored in &command.records.0 {
            let record = Record::open(&keys.records, stored.id, stored.value);
            if let Record::Object(object) = record.map_err(|Unauthentic| Code::TokenRefused)?
                && !object.sealed_key.is_empty()
            {
                Vault::check(&keys.material, &object).map_err(|_| Code::TokenRefused)?;
                count += 1;
            }
        }
        Ok(count)
    }

    fn serve(&self, command: &api::Serve<'_>) -> Outcome<()> {
        let mut startup = self.startup();
        let loading = startup.loading.take().ok_or(Code::Sealed)?;
        let root = loading.records.root(&loading.keys.heads);
        let is_new = command.head.is_empty() && loading.records.is_empty();
        let head = match is_new {
            true => Head::default(),
            false => Head::read(command.head, &loading.keys.heads, root)
                .map_err(|Malformed| Code::AnchorRefused)?,
        };
        let records = Arc::new(RwLock::new(loading.records));
        let tls = channel::configure(&loading.keys.identity, &records, &self.clock);
        let state = ClusterState {
            keys: loading.keys,
            label: loading.label,
            token_label: loading.token_label,
            created: loading.created,
            is_for_development: loading.is_for_development,
            certificate: command.certificate.to_vec(),
            records,
            changes: CommitQueue::new(head),
            staged: Mutex::default(),
            vault: Vault::new(self.key_cache_bytes, Arc::clone(&self.budget)),
            applications: Applications::default(),
            ticket_logins: Default::default(),
            attempts: Attempts::default(),
            lockouts: Lockouts::default(),
            tls: tls.map_err(|_| Code::Failed)?,
        };
        self.state.set(state).map_err(|_| Code::NotEmpty)
    }
}

fn usage(state: &ClusterState) -> api::Usage {
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let applications = state.applications.usage();
    let records = state.records();
    api::Usage {
        connections: count(applications.connections),
        applications: count(applications.applications),
        token_keys: count(records.key_count()),
        session_keys: count(applications.keys),
        users: count(records.user_count()),
        users_max: count(USERS_MAX),
        trust_anchor_expiries: records.anchors().expiries(),
    }
}

fn run<'r, C: Command<'r>>(
    request: &RequestFrame<'r>,
    out: &mut Vec<u8>,
    execute: impl FnOnce(C) -> Outcome<C::Reply>,
) -> Outcome<()> {
    let command = wire::decode(request.body).map_err(|Malformed| Code::Malformed)?;
    let reply = execute(command)?;
    append_reply(out, request.id, Code::Success, |out| reply.write(out));
    Ok(())
}
