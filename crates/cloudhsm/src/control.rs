//! What the service asks: to be unsealed, to take its records, and to give what must be stored.

use std::sync::{Arc, MutexGuard, PoisonError, RwLock};

use strongroom_crypto::Unauthentic;
use strongroom_hsm::arena::with_root_keys;
use strongroom_hsm::keys::seal::Seal;
use strongroom_hsm::serve::{Answers, InLane};
use strongroom_hsm_api::Code;
use strongroom_hsm_api::application::Role;
use strongroom_hsm_api::command::{PURPOSE_UNSEAL, UnsealProgress};
use strongroom_hsm_api::control::{self as api, Command};
use strongroom_hsm_api::frame::{RequestFrame, append_reply};
use strongroom_hsm_api::status::{Phase, Status};
use strongroom_hsm_api::wire::{self, Field, List, Malformed};

use crate::applications::Applications;
use crate::attempts::Attempts;
use crate::changes::{Change, Changes, Edit, Head};
use crate::channel;
use crate::cluster::Cluster;
use crate::cluster_certificates;
use crate::hsm::{Hsm, Life, Loading, Open};
use crate::read_set::ReadSet;
use crate::records::{Record, Records, USERS_MAX, identity};
use crate::users::{Password, User, Verifier};
use crate::vault::Vault;

/// Who there is in a new cluster for development.
const FIRST_USERS: &[(Role, &str)] = &[(Role::Admin, "admin"), (Role::CryptoUser, "user")];

type Outcome<T> = Result<T, Code>;

impl Answers for Hsm {
    fn handle(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) {
        let start = out.len();
        if let Err(code) = self.answer_service(request, out) {
            out.truncate(start);
            append_reply(out, request.id, code, |_| {});
        }
    }

    /// Each socket of the service has a lane of its own, which may be kept as long as it takes.
    fn handle_in_lane(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) -> InLane {
        self.handle(request, out);
        InLane::Done
    }

    fn wants_spare(&self) -> bool {
        false
    }

    fn make_spare(&self) {}

    fn is_over(&self) -> bool {
        (self.open.get()).is_some_and(|open| open.changes.is_over())
    }
}

impl Hsm {
    fn answer_service(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) -> Outcome<()> {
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
                run(request, out, |command| self.make_first_users(&command))
            }
            api::LoadRecords::NUMBER => run(request, out, |command| self.load_records(&command)),
            api::Serve::NUMBER => run(request, out, |command| self.serve(&command)),
            api::Apply::NUMBER => run(request, out, |command: api::Apply<'_>| {
                let open = self.opened()?;
                open.changes.apply(&command, &open.records, &open.cluster)
            }),
            api::GetUsage::NUMBER => run(request, out, |api::GetUsage {}| {
                let open = self.opened()?;
                Ok(usage(open))
            }),
            api::TakeChanges::NUMBER => run(request, out, |api::TakeChanges {}| {
                loop {
                    self.opened()?.changes.wait();
                    if let Some(changes) = self.take_changes()? {
                        return Ok(changes);
                    }
                }
            }),
            api::Confirm::NUMBER => run(request, out, |command: api::Confirm| {
                let open = self.opened()?;
                open.changes.confirm(command.sequence, &open.records)
            }),
            api::Abandon::NUMBER => run(request, out, |command: api::Abandon| {
                self.opened()?.changes.abandon(command.sequence)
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
        let open = self.opened()?;
        let (clock, random) = (&*self.clock, &*self.random);
        open.changes
            .take(&open.records, &open.cluster, clock, random)
    }

    fn opened(&self) -> Outcome<&Open> {
        self.open.get().ok_or(Code::Sealed)
    }

    fn life(&self) -> MutexGuard<'_, Life> {
        self.life.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn status(&self) -> Status {
        let life = self.life();
        let is_unsealed =
            life.domain.is_some() || life.loading.is_some() || self.open.get().is_some();
        let phase = match (self.self_tests_passed, is_unsealed, &life.seal) {
            (None, _, _) => Phase::Failed,
            (_, true, _) => Phase::Open,
            (_, false, Some(_)) => Phase::Sealed,
            (_, false, None) => Phase::Empty,
        };
        let seal = life.seal.as_ref();
        Status {
            phase,
            exchange_key: self.recipient.public(),
            domain: seal.map_or([0; 16], Seal::domain_id),
            seal_kind: List(seal.map(Seal::kind).into_iter().collect()),
            seal_version: seal.map_or(0, Seal::version),
            shares_needed: seal.map_or(0, Seal::shares_needed),
            shares_given: life.shares.given(),
            epoch: 0,
            epochs: List(Vec::new()),
            self_tests_passed: self.self_tests_passed.unwrap_or(0),
            protections: List((self.protections)()),
        }
    }

    fn load_seal(&self, command: &api::LoadSeal<'_>) -> Outcome<()> {
        let mut life = self.life();
        if life.seal.is_some() {
            return Err(Code::NotEmpty);
        }
        life.seal = Some(Seal::parse(command.seal)?);
        Ok(())
    }

    fn unseal(&self, command: &api::Unseal<'_>) -> Outcome<UnsealProgress> {
        let secret = self.recipient.open(PURPOSE_UNSEAL, command.secret);
        let secret = secret.map_err(|Unauthentic| Code::Malformed)?;
        let mut life = self.life();
        let is_unsealed =
            life.domain.is_some() || life.loading.is_some() || self.open.get().is_some();
        if is_unsealed {
            return Err(Code::NotEmpty);
        }
        let Life { seal, shares, .. } = &mut *life;
        let seal = seal.as_ref().ok_or(Code::Sealed)?;
        let (progress, domain) = seal.unseal(&secret, shares, &mut **self.memory())?;
        if domain.is_some() {
            shares.clear();
            life.domain = domain;
        }
        Ok(progress)
    }

    fn open_cluster(&self, command: &api::OpenCluster<'_>) -> Outcome<api::ClusterSeal> {
        let mut life = self.life();
        let label = String::from_utf8(command.label.to_vec()).map_err(|_| Code::Malformed)?;
        let domain = life.domain.as_ref().ok_or(Code::Sealed)?;
        let (cluster, seal) = if command.seal.is_empty() {
            Cluster::generate(domain, &*self.random).ok_or(Code::Failed)?
        } else {
            let opened = Cluster::open(domain, command.seal);
            (
                opened.map_err(|Unauthentic| Code::SealUnreadable)?,
                Vec::new(),
            )
        };
        let public = cluster.identity.public_spki();
        let papers = cluster_certificates::of(domain, &cluster).ok_or(Code::Failed)?;
        // Root key and ring end here: no application ever talks to a process that has them.
        life.domain = None;
        life.loading = Some(Loading {
            cluster,
            label,
            is_for_development: command.is_for_development,
            records: Records::on(self.room.heap()),
        });
        Ok(api::ClusterSeal {
            seal,
            public,
            certificates: papers,
        })
    }

    fn make_first_users(&self, command: &api::CreateInitialUsers<'_>) -> Outcome<api::Changes> {
        let life = self.life();
        let loading = life.loading.as_ref().ok_or(Code::Sealed)?;
        if !loading.is_for_development || !loading.records.is_empty() {
            return Err(Code::NotEmpty);
        }
        let password = Password::chosen(command.password, true).map_err(|_| Code::Malformed)?;
        let mut edits = Vec::new();
        for (place, (role, name)) in (1..).zip(FIRST_USERS) {
            let (memory, random) = (&mut **self.memory(), &*self.random);
            let (id, _) = loading.records.next_user(random);
            let name = (*name).to_owned();
            let verifier = Verifier::new(&password, memory, random).map_err(|_| Code::NoRoom)?;
            let user = User::new((id, place), *role, name, verifier);
            edits.push(Edit::put(&loading.records, Record::User(Arc::new(user))));
        }
        let changes = Changes::after(Head::default());
        changes.ask(Change {
            edits,
            reads: ReadSet::default(),
            event: None,
            // Whoever asked has what is to be stored.
            done: Box::new(|_| {}),
        });
        let (cluster, clock) = (&loading.cluster, &*self.clock);
        let taken = changes.take(&RwLock::default(), cluster, clock, &*self.random)?;
        taken.ok_or(Code::Failed)
    }

    fn load_records(&self, command: &api::LoadRecords<'_>) -> Outcome<()> {
        let mut life = self.life();
        let loading = life.loading.as_mut().ok_or(Code::Sealed)?;
        for stored in &command.records.0 {
            let has_room = self.room.check_for_little();
            let has_room = has_room.and_then(|()| self.room.check_for_object());
            has_room.map_err(|_| Code::NoRoom)?;
            let record = Record::open(&loading.cluster.records, stored.id, stored.value);
            let record = record.map_err(|Unauthentic| Code::TokenRefused)?;
            let identity = identity(stored.value).ok_or(Code::TokenRefused)?;
            loading.records.put(record, identity);
        }
        Ok(())
    }

    fn serve(&self, command: &api::Serve<'_>) -> Outcome<()> {
        let mut life = self.life();
        let loading = life.loading.take().ok_or(Code::Sealed)?;
        let root = loading.records.root(&loading.cluster.heads);
        let is_new = command.head.is_empty() && loading.records.is_empty();
        let head = match is_new {
            true => Head::default(),
            false => Head::read(command.head, &loading.cluster.heads, root)
                .map_err(|Malformed| Code::AnchorRefused)?,
        };
        let records = Arc::new(RwLock::new(loading.records));
        let tls = channel::configure(&loading.cluster.identity, &records);
        let open = Open {
            cluster: loading.cluster,
            label: loading.label,
            is_for_development: loading.is_for_development,
            certificate: command.certificate.to_vec(),
            records,
            changes: Changes::after(head),
            vault: Vault::new(self.key_cache_bytes, Arc::clone(&self.room)),
            applications: Applications::default(),
            attempts: Attempts::default(),
            tls: tls.map_err(|_| Code::Failed)?,
        };
        self.open.set(open).map_err(|_| Code::NotEmpty)
    }
}

fn usage(open: &Open) -> api::Usage {
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let applications = open.applications.usage();
    let records = open.records();
    api::Usage {
        connections: count(applications.connections),
        applications: count(applications.applications),
        token_keys: count(records.key_count()),
        session_keys: count(applications.keys),
        users: count(records.user_count()),
        users_max: count(USERS_MAX),
    }
}

fn run<'r, C: Command<'r>>(
    request: &RequestFrame<'r>,
    out: &mut Vec<u8>,
    carry_out: impl FnOnce(C) -> Outcome<C::Reply>,
) -> Outcome<()> {
    let command = wire::decode(request.body).map_err(|Malformed| Code::Malformed)?;
    let reply = carry_out(command)?;
    append_reply(out, request.id, Code::Success, |out| reply.write(out));
    Ok(())
}
