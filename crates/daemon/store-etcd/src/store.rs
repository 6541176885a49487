//! The calls of [`SharedStore`] as etcd requests.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use strongroom_health::Finding;
use strongroom_store::{
    Feed, Revision, SharedCall, SharedError, SharedPage, SharedRow, SharedStore, SharedTransaction,
    SharedUsage,
};
use tokio::sync::watch;

use crate::check;
use crate::failure::{Failure, Failures};
use crate::feed::EtcdFeed;
use crate::keys::{Keys, from_wire, to_wire};
use crate::location::{Location, MEMBERS_MAX};
use crate::members::Delivery::{AtMostOnce, Repeatable};
use crate::members::Members;
use crate::messages::{Compact, Delete, Header, KeyValue, Operation, Range, Status, Txn};
use crate::remembered::Remembered;
use crate::survey::{Origin, Survey, distinct};
use crate::transport::{TlsFiles, Transport};

/// etcd's default for `--quota-backend-bytes`.
const DEFAULT_QUOTA_BYTES: u64 = 2 << 30;

/// The settings of a node that concern etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The PEM file of the authority that issued etcd's certificates. Selects TLS.
    pub ca: Option<PathBuf>,
    /// The PEM file of the client certificate chain, leaf first.
    pub certificate: Option<PathBuf>,
    /// The PEM file of the client's private key.
    pub key: Option<PathBuf>,
    /// etcd's `--quota-backend-bytes`, which it reports only from version 3.6.
    pub quota_bytes: Option<u64>,
    /// The node's lease. Timeouts grow in proportion to one of more than five seconds.
    pub lease: Duration,
    /// The data folder, which remembers members that have moved.
    pub folder: Option<PathBuf>,
    /// Whether the location's members are the setting `endpoints`, which an operator must update.
    pub has_endpoints: bool,
}

/// A store in an etcd cluster.
pub struct Etcd {
    members: Arc<Members>,
    keys: Keys,
    quota_bytes: Option<u64>,
    origin: Origin,
    /// The sender and the receiver of what the last survey found.
    findings: (watch::Sender<Vec<Finding>>, watch::Receiver<Vec<Finding>>),
}

impl Etcd {
    /// Creates a client, which connects in its first call.
    ///
    /// # Errors
    /// The TLS settings are incomplete, or absent although a member is not on loopback.
    pub fn new(location: &Location, options: &Options) -> Result<Self, SharedError> {
        let transport = transport(location, options).map_err(SharedError::Rejected)?;
        let keys = Keys::new(location);
        let folder = options.folder.clone();
        let remembered = folder
            .as_deref()
            .and_then(|folder| Remembered::read(folder, location));
        let (cluster_id, addresses) = match remembered {
            Some(remembered) => (Some(remembered.cluster_id), remembered.addresses),
            None => (None, location.members.clone()),
        };
        let all = distinct(addresses.iter().chain(&location.members).cloned());
        let mut members = Members::new(all, transport, keys.absent(), options.lease);
        // Another cluster may have taken over a configured address.
        members.cluster_id = cluster_id.map(OnceLock::from).unwrap_or_default();
        Ok(Self {
            members: Arc::new(members),
            keys,
            quota_bytes: options.quota_bytes,
            origin: Origin {
                configured: location.clone(),
                is_setting: options.has_endpoints,
                folder,
                addresses,
            },
            findings: watch::channel(Vec::new()),
        })
    }

    /// Starts a task that follows etcd's membership and keeps [`SharedStore::health`] current. It
    /// ends soon after this client is dropped. Call it once, within a runtime.
    pub fn start_survey(&self) {
        let survey = Survey::new(Arc::clone(&self.members), self.origin.clone());
        let (findings, _) = &self.findings;
        tokio::spawn(survey.run(findings.clone()));
    }

    /// Verifies that every reachable member can hold the store, and returns warnings. Changes nothing.
    ///
    /// # Errors
    /// No member is reachable, or one is misconfigured, is full or belongs to another cluster.
    pub async fn check(&self) -> Result<Vec<String>, SharedError> {
        Ok(check::members(&self.members, &self.keys).await?)
    }

    async fn commit_once(
        &self,
        transaction: &SharedTransaction,
    ) -> Result<Option<Revision>, SharedError> {
        let writes = transaction.writes.iter();
        let writes =
            writes.map(|(key, value)| Operation::write(self.keys.full(key), value.clone()));
        let guard = self.keys.full(&transaction.guard);
        let request = Txn::guarded(guard, to_wire(transaction.guard_revision), writes);
        let response = self.members.call(&request, AtMostOnce).await?;
        let revision = revision_of(response.header)?;
        Ok(response.succeeded.then_some(revision))
    }

    /// A transaction with a deletion passes through etcd's log, even if it deletes nothing.
    async fn read_through_log(&self, keys: &[&[u8]]) -> Result<SharedPage, SharedError> {
        let reads = keys.iter().map(|key| Operation::Range(self.get(key, 0)));
        let request = Txn::unguarded(reads.chain([Operation::Delete(self.barrier())]));
        let response = match self.members.call(&request, Repeatable).await {
            Err(failures) if failures.last() == Some(&Failure::Full) => {
                return self.read_after_barrier(keys).await;
            }
            outcome => outcome?,
        };
        let ranges = response.responses.into_iter().filter_map(|one| one.range);
        let rows = self.rows(ranges.flat_map(|range| range.kvs))?;
        Ok(complete_page(revision_of(response.header)?, rows))
    }

    /// etcd 3.4 rejects every transaction once its file exceeds the quota, but not a lone deletion.
    async fn read_after_barrier(&self, keys: &[&[u8]]) -> Result<SharedPage, SharedError> {
        let response = self.members.call(&self.barrier(), Repeatable).await?;
        let revision = revision_of(response.header)?;
        let mut found = Vec::new();
        for key in keys {
            let request = self.get(key, revision);
            found.extend(self.members.call(&request, Repeatable).await?.kvs);
        }
        Ok(complete_page(revision, self.rows(found)?))
    }

    async fn read_page(&self, mut request: Range) -> Result<SharedPage, SharedError> {
        let response = loop {
            match self.members.call(&request, Repeatable).await {
                Err(failures) if is_too_large(&failures) && request.limit > 1 => {
                    request.limit = (request.limit / 8).max(1);
                }
                outcome => break outcome?,
            }
        };
        let revision = match request.revision {
            0 => revision_of(response.header)?,
            requested => from_wire(requested),
        };
        Ok(SharedPage {
            revision,
            rows: self.rows(response.kvs)?,
            more: response.more,
        })
    }

    async fn discard_history(&self, revision: Revision) -> Result<(), SharedError> {
        let revision = to_wire(revision);
        let Err(failures) = self.members.call(&Compact { revision }, Repeatable).await else {
            return Ok(());
        };
        let failures = match failures.last() {
            // With access control, only the role `root` may compact (CVE-2026-33413). That does no
            // harm if etcd compacts by itself, and a read tells whether it has.
            Some(Failure::Denied) => {
                let earlier = Range {
                    revision: revision.saturating_sub(1),
                    ..self.members.probe()
                };
                match self.members.call(&earlier, Repeatable).await {
                    Ok(_) => failures.refine(Failure::CompactionDenied),
                    Err(failures) => failures,
                }
            }
            _ => failures,
        };
        match failures.last() {
            Some(Failure::Compacted) => Ok(()),
            _ => Err(failures.into()),
        }
    }

    async fn measure(&self) -> Result<SharedUsage, SharedError> {
        let status = self.members.call(&Status {}, Repeatable).await;
        let status = status.map_err(|failures| match failures.last() {
            Some(Failure::Denied | Failure::NotEtcd) => failures.refine(Failure::StatusDenied),
            _ => failures,
        })?;
        let used_bytes = from_wire(status.db_size_in_use);
        // Even an empty database uses some pages, so the field was absent.
        if used_bytes == 0 {
            return Err(malformed());
        }
        let reported = Some(from_wire(status.db_size_quota)).filter(|bytes| *bytes > 0);
        // With this alarm, etcd rejects writes at any size.
        let is_full = status.errors.iter().any(|error| error.contains("NOSPACE"));
        let limits = [self.quota_bytes, reported, is_full.then_some(used_bytes)];
        let quota_bytes = limits.into_iter().flatten().min();
        Ok(SharedUsage {
            used_bytes,
            quota_bytes: quota_bytes.unwrap_or(DEFAULT_QUOTA_BYTES),
        })
    }

    fn get(&self, key: &[u8], revision: Revision) -> Range {
        Range {
            key: self.keys.full(key),
            revision: to_wire(revision),
            ..Range::default()
        }
    }

    fn barrier(&self) -> Delete {
        let key = self.keys.absent();
        Delete { key }
    }

    fn rows(
        &self,
        found: impl IntoIterator<Item = KeyValue>,
    ) -> Result<Vec<SharedRow>, SharedError> {
        let rows = found.into_iter().map(|row| {
            Ok(SharedRow {
                key: self.keys.strip(&row.key).ok_or_else(malformed)?,
                value: row.value,
                revision: from_wire(row.mod_revision),
            })
        });
        rows.collect()
    }
}

impl SharedStore for Etcd {
    fn commit<'s>(
        &'s self,
        transaction: &'s SharedTransaction,
    ) -> SharedCall<'s, Option<Revision>> {
        Box::pin(self.commit_once(transaction))
    }

    fn confirm<'s>(&'s self, keys: &'s [&'s [u8]]) -> SharedCall<'s, SharedPage> {
        Box::pin(self.read_through_log(keys))
    }

    fn read<'s>(
        &'s self,
        from: &'s [u8],
        until: &'s [u8],
        revision: Revision,
        limit: usize,
    ) -> SharedCall<'s, SharedPage> {
        Box::pin(self.read_page(Range {
            range_end: self.keys.full(until),
            // To etcd, zero means no limit.
            limit: i64::from(u32::try_from(limit).unwrap_or(u32::MAX)).max(1),
            ..self.get(from, revision)
        }))
    }

    fn watch(&self, revision: Revision) -> Box<dyn Feed> {
        let members = Arc::clone(&self.members);
        Box::new(EtcdFeed::new(members, self.keys.clone(), revision))
    }

    fn compact(&self, revision: Revision) -> SharedCall<'_, ()> {
        Box::pin(self.discard_history(revision))
    }

    fn usage(&self) -> SharedCall<'_, SharedUsage> {
        Box::pin(self.measure())
    }

    fn health(&self) -> Vec<Finding> {
        let (_, findings) = &self.findings;
        findings.borrow().clone()
    }

    /// Adds the addresses that were learned, and omits those that are outdated. The setting
    /// `endpoints` is not passed on, because it may name a proxy on this machine.
    fn current_address(&self, recorded: &str) -> String {
        let Ok(mut location) = recorded.parse::<Location>() else {
            return recorded.to_owned();
        };
        let (configured, in_use) = (&self.origin.configured.members, self.members.addresses());
        let learned = in_use.iter().filter(|one| !configured.contains(one));
        let kept = location.members.iter();
        let kept = kept.filter(|one| in_use.contains(one) || !configured.contains(one));
        let mut members = distinct(learned.chain(kept).cloned());
        members.truncate(MEMBERS_MAX);
        if !members.is_empty() {
            location.members = members;
        }
        location.to_string()
    }
}

fn transport(location: &Location, options: &Options) -> Result<Transport, String> {
    const REMEDY: &str = "set `ca`, `certificate` and `key` in [cluster.etcd]";
    let Options {
        ca,
        certificate,
        key,
        ..
    } = options.clone();
    match (ca, certificate, key) {
        (Some(ca), Some(certificate), Some(key)) => Ok(Transport::Tls(TlsFiles {
            ca,
            certificate,
            key,
        })),
        (None, None, None) => match location.members.iter().find(|one| !one.is_loopback()) {
            None => Ok(Transport::Loopback),
            Some(member) => Err(format!(
                "etcd at {member} is not on loopback, so it requires TLS; {REMEDY}"
            )),
        },
        _ => Err(format!(
            "the TLS settings for etcd are incomplete; {REMEDY}"
        )),
    }
}

fn complete_page(revision: Revision, rows: Vec<SharedRow>) -> SharedPage {
    SharedPage {
        revision,
        rows,
        more: false,
    }
}

fn is_too_large(failures: &Failures) -> bool {
    failures.last() == Some(&Failure::ResponseTooLarge)
}

fn revision_of(header: Option<Header>) -> Result<Revision, SharedError> {
    Ok(from_wire(header.ok_or_else(malformed)?.revision))
}

fn malformed() -> SharedError {
    let text = "etcd sent a malformed response; connect to its members without a proxy";
    SharedError::Unavailable(text.to_owned())
}
