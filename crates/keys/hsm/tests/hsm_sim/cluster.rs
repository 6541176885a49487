//! Three HSMs, their service and the scheduler.

use std::collections::BTreeMap;
use std::sync::Arc;

use strongroom_crypto::exchange::seal_to;
use strongroom_hsm::{Hsm, MemoryBudget};
use strongroom_key_process::engine::Setup;
use strongroom_key_process::serve::Answers;
use strongroom_key_protocol::command::PURPOSE_UNSEAL;
use strongroom_key_protocol::control::{self as api, Command};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::frame::ReplyFrame;
use strongroom_key_protocol::mode::Mode;
use strongroom_key_protocol::wire::{List, decode};

use crate::client::{Client, Reply, frame};
use crate::env::{ManualClock, Seeded};
use crate::harness::{HEAP, Memory, SECRET, setup, to_apply};

pub(crate) const HSMS: usize = 3;
/// A request without a reply after this many steps hangs.
const STEPS_MAX: usize = 100_000;

/// The durable state of a cluster.
#[derive(Clone, Default)]
pub(crate) struct Disk {
    pub(crate) domain: Vec<u8>,
    pub(crate) seal: Vec<u8>,
    pub(crate) records: BTreeMap<u64, Vec<u8>>,
    pub(crate) head: Vec<u8>,
    pub(crate) sequence: u64,
    pub(crate) zeroized: Vec<usize>,
    /// Whether this is a restored copy, which has another cluster id.
    pub(crate) is_clone: bool,
    pub(crate) is_for_development: bool,
}

/// A fault that affects one commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    DiskFull,
    CrashBeforeCommit,
    CrashAfterCommit,
}

pub(crate) struct Cluster {
    pub(crate) random: Arc<Seeded>,
    pub(crate) clock: Arc<ManualClock>,
    pub(crate) disk: Disk,
    /// Injected into the next commit.
    pub(crate) fault: Option<Fault>,
    /// The opcode, user and details of each audit event since the start.
    pub(crate) events: Vec<(String, String, api::EventDetails)>,
    /// The running HSMs.
    hsms: BTreeMap<usize, Arc<Hsm>>,
    /// Transactions that the service has taken and not settled.
    offered: BTreeMap<usize, api::Changes>,
}

impl Cluster {
    pub(crate) fn start(seed: u64, disk: Disk) -> Self {
        let mut cluster = Self {
            random: Arc::new(Seeded::new(seed)),
            clock: Arc::default(),
            disk,
            fault: None,
            events: Vec::new(),
            hsms: BTreeMap::new(),
            offered: BTreeMap::new(),
        };
        (0..HSMS).for_each(|index| cluster.restart(index));
        cluster
    }

    /// Replaces an HSM with one that starts from the disk.
    pub(crate) fn restart(&mut self, index: usize) {
        let setup = Setup {
            random: Arc::<Seeded>::clone(&self.random),
            clock: Arc::<ManualClock>::clone(&self.clock),
            ..setup(Box::new(Memory))
        };
        let (hsm, disk) = (Hsm::new(setup, MemoryBudget::new(&HEAP)), &mut self.disk);
        let status = control(&hsm, &api::GetStatus {});
        control(&hsm, &api::LoadSeal { seal: &disk.domain });
        let secret = seal_to(&status.exchange_key, PURPOSE_UNSEAL, &SECRET).unwrap();
        control(&hsm, &api::Unseal { secret: &secret });
        let open = api::OpenCluster {
            seal: &disk.seal,
            label: match disk.is_clone {
                true => b"clone".as_slice(),
                false => b"simulated".as_slice(),
            },
            token_label: b"simulated",
            created: 0,
            is_for_development: disk.is_for_development,
            mode: Mode::Unrestricted,
        };
        let opened = control(&hsm, &open);
        if disk.seal.is_empty() {
            disk.seal = opened.seal;
        }
        for (id, value) in &disk.records {
            let records = List(vec![api::StoredRecord { id: *id, value }]);
            control(&hsm, &api::LoadRecords { records });
        }
        let (head, certificate) = (&disk.head, &[]);
        control(&hsm, &api::Serve { head, certificate });
        self.offered.remove(&index);
        self.hsms.insert(index, Arc::new(hsm));
    }

    pub(crate) fn hsm(&self, index: usize) -> &Arc<Hsm> {
        &self.hsms[&index]
    }

    pub(crate) fn is_connected(&self, client: &Client) -> bool {
        !client.is_closed.get() && self.hsms.values().any(|hsm| Arc::ptr_eq(hsm, &client.hsm))
    }

    /// Runs one command to its end.
    pub(crate) fn call<'a, C: Command<'a>>(
        &mut self,
        client: &Client,
        command: &C,
    ) -> Result<C::Reply, ErrorCode> {
        let reply = self.request(client, &frame(command));
        reply.map(|body| decode(&body).unwrap())
    }

    /// Runs one encoded command to its end.
    pub(crate) fn request(&mut self, client: &Client, frame: &[u8]) -> Reply {
        client.send(frame);
        self.wait(client).unwrap()
    }

    /// Runs requests concurrently. A reply is `None` if its connection was lost.
    pub(crate) fn race(&mut self, requests: &[(&Client, Vec<u8>)]) -> Vec<Option<Reply>> {
        let mut unsent: Vec<_> = requests.iter().collect();
        let spacing = self.random.pick(&[1, 8, 32]);
        while !unsent.is_empty() {
            let (client, frame) = unsent.swap_remove(self.random.below(unsent.len()));
            if self.is_connected(client) {
                client.send(frame);
            }
            (0..self.random.below(spacing)).for_each(|_| self.step());
        }
        requests
            .iter()
            .map(|(client, _)| self.wait(client))
            .collect()
    }

    /// Runs the cluster until `client` has a reply or loses its connection.
    pub(crate) fn wait(&mut self, client: &Client) -> Option<Reply> {
        for _ in 0..STEPS_MAX {
            match client.receive() {
                None if self.is_connected(client) => self.step(),
                reply => return reply,
            }
        }
        panic!("a request hangs");
    }

    /// Lets one HSM run a job, or the service take or settle one transaction.
    fn step(&mut self) {
        let index = self.random.below(HSMS);
        let Some(hsm) = self.hsms.get(&index) else {
            return;
        };
        if self.random.below(3) == 0 {
            hsm.run_queued_job();
        } else if let Some(changes) = self.offered.remove(&index) {
            self.settle(index, &changes);
        } else if let Some(changes) = hsm.take_changes().unwrap() {
            self.offered.insert(index, changes);
        }
    }

    /// Commits the next transaction of one HSM, and runs nothing else.
    pub(crate) fn commit(&mut self, index: usize) {
        let changes = self.hsm(index).take_changes().unwrap().unwrap();
        self.settle(index, &changes);
    }

    fn settle(&mut self, index: usize, changes: &api::Changes) {
        if changes.previous != self.disk.sequence {
            return;
        }
        let sequence = changes.sequence;
        match self.fault.take() {
            Some(Fault::DiskFull) => control(self.hsm(index), &api::Abandon { sequence }),
            Some(Fault::CrashBeforeCommit) => self.restart(index),
            Some(Fault::CrashAfterCommit) => {
                self.store(index, changes);
                self.restart(index);
            }
            None => {
                self.store(index, changes);
                control(self.hsm(index), &api::Confirm { sequence });
            }
        }
        self.hsms
            .retain(|index, _| !self.disk.zeroized.contains(index));
    }

    fn store(&mut self, index: usize, changes: &api::Changes) {
        for record in &changes.records.0 {
            self.disk.records.insert(record.id, record.value.clone());
        }
        for id in &changes.deleted.0 {
            self.disk.records.remove(id).unwrap();
        }
        for (event, details) in changes.events.0.iter().zip(&changes.details.0.0) {
            let (operation, user) = (event.operation.clone(), event.user.clone());
            self.events.push((operation, user, details.clone()));
        }
        self.disk.head.clone_from(&changes.head);
        self.disk.sequence = changes.sequence;
        self.disk
            .zeroized
            .extend(changes.is_zeroized.then_some(index));
        for (_, other) in self.hsms.iter().filter(|(other, _)| **other != index) {
            control(other, &to_apply(changes));
        }
    }
}

/// Runs a command of the service, which must succeed.
pub(crate) fn control<'a, C: Command<'a>>(hsm: &Hsm, command: &C) -> C::Reply {
    let mut out = Vec::new();
    hsm.handle(&decode(&frame(command)).unwrap(), &mut out);
    let reply: ReplyFrame<'_> = decode(&out).unwrap();
    assert_eq!(reply.status, 0, "command {}", C::NUMBER);
    decode(reply.body).unwrap()
}
