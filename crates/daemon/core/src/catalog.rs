//! How a service describes itself to the core, and the index of all services and operations.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::{Arc, Weak};

use strongroom_base::id::AccountId;
use strongroom_health::Finding;
use strongroom_store::Table;

use crate::access::needs::Needs;
use crate::dependents;
use crate::failure::Failure;
use crate::harm::{ANY_OPERATION, Declaration, Events, VERDICTS};
use crate::held_work::HeldWork;
use crate::operation::{Op, Service};
use crate::protection::guard::Guard;
use crate::request::Run;
use crate::restriction::Activity;
use crate::runner::{self, Routine};
use crate::storage::records::Reencode;
use crate::storage::repository::Repository;
use crate::storage::secrets::{SecretAttributes, SecretName};
use crate::storage_priority::StoragePriority;
use crate::unsealed::Core;

/// A boxed future. Because it is boxed, its code is compiled once in the service's crate, instead
/// of in each crate that awaits it.
pub type Task<'k, T> = Pin<Box<dyn Future<Output = T> + Send + 'k>>;

/// A service with its operations and background work. Declare it as a `static`: a `const` would be
/// compiled again, with every operation, in the crate that lists it.
pub struct Definition {
    /// Names, protocols and limits.
    pub service: &'static Service,
    /// The operations, as written by [`table!`](crate::table).
    pub tables: &'static [&'static [Row]],
    /// Repairs the records of a store that is older than stored version 4, before any call is
    /// served. It runs again if it failed or the process was killed (docs/design/versions.md).
    pub migrate: fn(&Core) -> Task<'_, Result<(), Failure>>,
    /// Creates the records that the service needs. It runs after unsealing, before any call is
    /// served.
    pub prepare: fn(&Arc<Core>) -> Task<'_, ()>,
    /// Registers handlers for messages from other nodes. Called only in a cluster.
    pub serve_nodes: fn(&Arc<Core>),
    /// Background work, which [`crate::timers`] runs on every node.
    pub jobs: &'static [Job],
    /// Reports the work that waits while a restored server is on hold. If the hold is about to end,
    /// it also prepares the records, for example by postponing deletions that are due. It may run
    /// repeatedly.
    pub held_work: for<'k> fn(&'k Core, &'k mut HeldWork) -> Task<'k, Result<(), Failure>>,
    /// Returns the service's health conditions. It runs every second, so slow checks belong in a
    /// task that posts to [`Core::health`]. If an account is given, the conditions of other
    /// accounts may be left out.
    pub health: fn(&Core, Option<AccountId>) -> Result<Vec<Finding>, Failure>,
    /// The kinds of its resources that stop working without their KMS key.
    pub dependents: &'static [dependents::Kind],
    /// Its own tables in the store.
    pub store_tables: &'static [Table],
    /// Functions that compare a table's rows in two diverged *histories* of the store, as after a
    /// standby and its primary have both made changes. They tell the operator what is lost by
    /// keeping only one history. A table can have several functions.
    pub comparisons: &'static [(Table, Compare)],
    /// Functions that find the writes to a table that need approval if their resource is protected.
    pub guards: &'static [(Table, Guard)],
    /// The types of the records in `store_tables`, as `records!` lists them.
    pub records: &'static [(&'static str, Reencode)],
    /// The storage priorities of the operations for which [`StoragePriority::of`] cannot derive the
    /// right one from the name.
    pub priorities: &'static [(&'static str, StoragePriority)],
    /// The reads whose cost grows with an account's data. Omit those that `request/scheduling.rs`
    /// recognizes by their first words, such as List or Search.
    pub long_reads: &'static [&'static str],
    /// The service's condition keys, which denials show. An entry that ends with `/` is a prefix,
    /// and a tag name after it refers to that tag of the resource.
    pub condition_keys: &'static [&'static str],
    /// The keys and permissions that access to its resources requires or implies.
    pub needs: Needs,
    /// Declares the harm, for notifications, that its audit records can indicate if they come from
    /// no operation in `tables`.
    pub events: Events,
    /// Looks up the secrets that authorization decides on. Only Secrets Manager has it.
    pub find_secret: Option<FindSecret>,
}

/// Returns the secret with this name.
pub type FindSecret =
    fn(&Repository, &SecretName) -> Result<Option<Arc<dyn SecretAttributes>>, Failure>;

/// Compares a row of the history that is kept with the same row of the history that is discarded.
/// Either history may lack the row.
pub type Compare = fn(kept: Option<&[u8]>, discarded: Option<&[u8]>) -> Loss;

/// The data or revocation that is lost when one history's form of a row is discarded. Each text
/// begins with an ARN.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Loss {
    /// A key or value that only the discarded form has.
    pub value: Option<String>,
    /// Access that the kept form may allow and the discarded form does not, so that a revocation
    /// may be lost.
    pub revocation: Option<String>,
}

impl Loss {
    /// The text for a row that only the kept history has.
    pub const ABSENT: &str = "is new on the kept side, or was deleted on the other";
    /// The end of the text for a key or value that the kept history still has, but will delete.
    pub const PENDING_DELETION: &str = "is pending deletion";
}

impl Definition {
    /// Returns the definition of a service without background work.
    pub const fn new(service: &'static Service, tables: &'static [&'static [Row]]) -> Self {
        Self {
            service,
            tables,
            migrate: |_| Box::pin(async { Ok(()) }),
            prepare: |_| Box::pin(async {}),
            serve_nodes: |_| {},
            jobs: &[],
            held_work: |_, _| Box::pin(async { Ok(()) }),
            health: |_, _| Ok(Vec::new()),
            dependents: &[],
            store_tables: &[],
            comparisons: &[],
            guards: &[],
            records: &[],
            priorities: &[],
            long_reads: &[],
            condition_keys: &[],
            needs: Needs::NONE,
            events: &[],
            find_secret: None,
        }
    }

    fn rows(&self) -> impl Iterator<Item = Row> {
        self.tables
            .iter()
            .copied()
            .flatten()
            .copied()
            .map(|mut row| {
                let declared = self
                    .priorities
                    .iter()
                    .find(|(name, _)| *name == row.op.name);
                row.op.priority = declared.map(|(_, priority)| *priority);
                row.op.is_long_read = self.long_reads.contains(&row.op.name);
                row
            })
    }
}

/// Background work of a service. It runs on every node, so a job must hold `core.lead()`, which
/// only the leader gets, while it changes records.
pub struct Job {
    /// Names the job in the log if it fails.
    pub name: &'static str,
    pub(crate) work: Work,
    /// The job waits while this activity is forbidden.
    pub(crate) activity: Option<Activity>,
}

#[derive(Clone, Copy)]
pub(crate) enum Work {
    Scheduled(Schedule, RunJob),
    LongRunning(RunTask),
}

type RunTask = fn(Weak<Core>) -> Task<'static, ()>;
pub(crate) type RunJob = fn(&Arc<Core>) -> Task<'_, Result<(), Failure>>;

impl Job {
    /// Returns a job that waits while the server is on hold.
    pub const fn new(name: &'static str, schedule: Schedule, run: RunJob) -> Self {
        Self::of(name, Work::Scheduled(schedule, run))
    }

    /// Returns a job that repeats `R` in a task of its own until the server seals or stops. If the
    /// server is put on hold, the task is cancelled, even in the middle of its work. When the hold
    /// ends, it starts again from `R::default()`.
    pub const fn routine<R: Routine + Default + 'static>(name: &'static str) -> Self {
        Self::long_running(name, |core| Box::pin(runner::repeat(core, R::default())))
    }

    /// As [`Self::routine`], for a task that has its own loop. The task must end once the `Core` is
    /// dropped.
    pub const fn long_running(name: &'static str, task: RunTask) -> Self {
        Self::of(name, Work::LongRunning(task))
    }

    const fn of(name: &'static str, work: Work) -> Self {
        Self {
            name,
            work,
            activity: Some(Activity::RunSchedules),
        }
    }

    /// Lets the job run on hold too. It must then check `core.may(…)` before any step that
    /// destroys something or changes another system.
    pub const fn even_on_hold(mut self) -> Self {
        self.activity = None;
        self
    }

    /// Lets the job run only while the server may destroy keys.
    pub const fn destructive(mut self) -> Self {
        self.activity = Some(Activity::Destroy);
        self
    }
}

/// When a [`Job`] runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Schedule {
    /// Once after unsealing.
    Start,
    /// Twice a second.
    Tick,
    /// About once a minute.
    Minute,
    /// Before the server seals or stops, to write to this node's own files.
    LocalFlush,
    /// Before the server seals or stops, to write to the store. Skipped if there is no leader.
    StoreFlush,
}

/// An operation and its handler.
#[derive(Clone, Copy)]
pub struct Row {
    /// The operation.
    pub op: Op,
    /// Decodes, authorizes and runs it.
    pub run: Run,
    /// The harm that it can do, for notifications. A test requires a declaration for every
    /// operation that changes something.
    pub harms: Option<&'static [Declaration]>,
}

/// A harm declaration, with the service and operation of the audit records that it inspects.
#[derive(Clone, Copy)]
pub struct Declared {
    /// The signing name of the service.
    pub service: &'static str,
    pub operation: &'static str,
    pub declaration: &'static Declaration,
}

/// The services of a server. An operation that is not in the catalog does not exist.
pub struct Catalog {
    definitions: &'static [&'static Definition],
    /// Indexed by [`Op::number`], as metrics are.
    rows: Vec<Row>,
    numbers: HashMap<(usize, &'static str), usize>,
    find_secret: Option<FindSecret>,
}

impl Catalog {
    /// Numbers the operations of `definitions` in their order.
    pub fn new(definitions: &'static [&'static Definition]) -> Self {
        let mut rows: Vec<Row> = definitions
            .iter()
            .flat_map(|definition| definition.rows())
            .collect();
        let mut numbers = HashMap::with_capacity(rows.len());
        for (number, row) in rows.iter_mut().enumerate() {
            row.op.number = number;
            numbers.insert((address(row.op.service), row.op.name), number);
        }
        Self {
            definitions,
            rows,
            numbers,
            find_secret: definitions
                .iter()
                .find_map(|definition| definition.find_secret),
        }
    }

    /// Returns the definitions in the order in which they were listed.
    pub fn definitions(&self) -> impl Iterator<Item = &'static Definition> + use<> {
        self.definitions.iter().copied()
    }

    /// Returns all operations in the order of their numbers.
    pub fn rows(&self) -> &[Row] {
        &self.rows
    }

    /// Looks up the operation `name` of `service`.
    pub fn find(&self, service: &Service, name: &str) -> Option<&Row> {
        self.rows.get(*self.numbers.get(&(address(service), name))?)
    }

    /// Looks up a service by its signing name.
    pub fn definition(&self, name: &str) -> Option<&'static Definition> {
        self.definitions()
            .find(|definition| definition.service.name == name)
    }

    /// Returns all declarations of harm. The verdicts come first, and those of one operation keep
    /// their order.
    pub fn declarations(&self) -> Vec<Declared> {
        let mut all = Vec::from_iter(VERDICTS.iter().map(|declaration| Declared {
            service: ANY_OPERATION,
            operation: ANY_OPERATION,
            declaration,
        }));
        for definition in self.definitions() {
            let rows = definition.rows();
            let rows = rows.map(|row| (row.op.name, row.harms.unwrap_or_default()));
            for (operation, declarations) in rows.chain(definition.events.iter().copied()) {
                let events = declarations.iter().filter(|one| one.is_event());
                all.extend(events.map(|declaration| Declared {
                    service: definition.service.name,
                    operation,
                    declaration,
                }));
            }
        }
        all
    }

    /// Returns the declarations of the audit records with this signing name and operation.
    pub(crate) fn harms(&self, service: &str, operation: &str) -> Option<&'static [Declaration]> {
        let definition = self.definition(service)?;
        let mut events = definition.events.iter();
        match events.find(|(name, _)| *name == operation) {
            Some(&(_, declarations)) => Some(declarations),
            None => self.find(definition.service, operation)?.harms,
        }
    }

    /// Returns every table of the store.
    pub fn store_tables(&self) -> Vec<Table> {
        let declared = self
            .definitions()
            .flat_map(|definition| definition.store_tables);
        Table::BUILT_IN.iter().chain(declared).copied().collect()
    }

    /// Returns the [`Needs`] of the service with this signing name.
    pub fn needs(&self, service: &str) -> &'static Needs {
        self.definition(service)
            .map_or(&Needs::NONE, |definition| &definition.needs)
    }

    /// Returns the secret with this name. A catalog without Secrets Manager has none.
    pub(crate) fn secret(
        &self,
        records: &Repository,
        name: &SecretName,
    ) -> Result<Option<Arc<dyn SecretAttributes>>, Failure> {
        self.find_secret
            .map_or(Ok(None), |find| find(records, name))
    }

    /// Returns the secret with this complete ARN.
    pub fn secret_with_arn(
        &self,
        records: &Repository,
        arn: &str,
    ) -> Result<Option<Arc<dyn SecretAttributes>>, Failure> {
        let Some(name) = SecretName::of_arn(arn) else {
            return Ok(None);
        };
        Ok(self
            .secret(records, &name)?
            .filter(|secret| secret.arn() == arn))
    }

    /// Returns the condition keys that the service of `action` declares.
    pub(crate) fn condition_keys(&self, action: &str) -> &'static [&'static str] {
        let prefix = action.split(':').next();
        self.definitions()
            .find(|definition| Some(definition.service.action_prefix) == prefix)
            .map_or(&[], |definition| definition.condition_keys)
    }

    pub(crate) fn guards(&self) -> impl Iterator<Item = (Table, Guard)> + use<> {
        self.definitions()
            .flat_map(|definition| definition.guards)
            .copied()
    }

    pub(crate) fn jobs(&self) -> impl Iterator<Item = &'static Job> + use<> {
        self.definitions().flat_map(|definition| definition.jobs)
    }
}

/// Returns the memory address of `service`, which is cheaper to hash and compare than its name.
fn address(service: &Service) -> usize {
    std::ptr::from_ref(service).addr()
}

/// Declares a table of operations of the `SERVICE` in scope. Each row has, in order:
///
/// - the operation's name and handler;
/// - its resource kind and the actions that the caller needs;
/// - its [`AuditClass`](crate::operation::AuditClass);
/// - optionally, the part of the response that the audit record includes;
/// - optionally, AWS's quota in calls per second and account, if the operation has its own.
///
/// An operation that changes something ends with `=> [...]`: a [`Declaration`] for each harm that
/// it can do, the most urgent first. An empty list declares it harmless.
#[macro_export]
macro_rules! table {
    (@answer) => { $crate::operation::Answer::Unrecorded };
    (@answer $answer:ident) => { $crate::operation::Answer::$answer };
    (@calls) => { None };
    (@calls $calls:literal) => { Some($calls) };
    (@harms) => { None };
    (@harms [$($harm:expr),*]) => { Some(&[$($harm),*]) };
    ($($name:literal $run:expr, $resource:ident $(($description:expr))? [$($action:literal),*], $audit:ident $(, $answer:ident)? $(, $calls:literal)? $(=> [$($harm:expr),*])?;)*) => {
        /// The operations that this module serves, by name.
        pub const OPERATIONS: &[$crate::catalog::Row] = &[$($crate::catalog::Row {
            op: $crate::operation::Op {
                name: $name,
                service: &SERVICE,
                actions: &[$($action),*],
                resource: $crate::operation::ResourceKind::$resource $(($description))?,
                audit: $crate::operation::AuditClass::$audit,
                answer: $crate::table!(@answer $($answer)?),
                calls_per_second: $crate::table!(@calls $($calls)?),
                priority: None,
                is_long_read: false,
                number: 0,
            },
            run: $run,
            harms: $crate::table!(@harms $([$($harm),*])?),
        }),*];
    };
}
