//! The main site's view of its serving standbys. Each standby reports when it last used keys,
//! credentials and secrets. A response that depends on a last use first checks here whether a
//! report may be missing.

mod halt;

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use minicbor::{Decode, Encode};
use strongroom_crypto::digest::sha256;
use strongroom_store::{Expect, folder_of, read_file, replace_file};

use super::{Core, Machine};
use crate::audit::log::AuditLog;
use crate::failure::{Cause, Failure};
use crate::restriction::Activity;
use crate::storage::key::KeyName;
use crate::storage::records::standbys::{ServingStandby, StandbysRecord};
use crate::storage::records::{KeyUsageRecord, Millis, Record};
use crate::storage::repository::Changes;
use crate::usage::credentials::CredentialUsageRecord;
use crate::usage::secret_reads::{Days, SecretReads};
pub(crate) use halt::register;

/// The most standbys that the store lists. To list a further standby, it forgets the oldest standby
/// that no longer serves.
const STANDBYS_MAX: usize = 256;
/// A key or credential that was used within this time counts as in use, so a missing report from a
/// standby cannot make it appear unused.
const RECENT_USE: Duration = Duration::from_secs(24 * 60 * 60);
/// The file in the data folder with a copy of the list of standbys, for searches of the audit log
/// that run without the store.
const LIST_FILE: &str = "serving-standbys";
const LIST_BYTES_MAX: u64 = 1 << 20;

/// A standby's report of when it last used keys, credentials and secrets.
///
/// It lists the uses that the standby's copy of the store does not have yet. A report contains all
/// such uses, so it replaces all earlier reports.
#[derive(Encode, Decode)]
pub struct UseReport {
    #[cbor(n(0), with = "minicbor::bytes")]
    id: [u8; 16],
    #[n(1)]
    name: String,
    #[n(2)]
    keys: Vec<(KeyName, KeyUsageRecord)>,
    #[n(3)]
    credentials: Vec<(String, CredentialUsageRecord)>,
    #[n(4)]
    secrets: Vec<(String, Days)>,
}

impl UseReport {
    /// Builds the report of the standby `name`, and forgets the uses that its store already has.
    /// This function blocks.
    pub fn collect(core: &Core, name: &str) -> Self {
        Self {
            id: core.standby_id(),
            name: name.to_owned(),
            keys: core.last_uses.unstored(core),
            credentials: core.signers.uses.unstored(core),
            secrets: core
                .extensions
                .get::<SecretReads>()
                .unstored(|arn| core.catalog.secret_with_arn(&core.records, arn)),
        }
    }

    /// Returns whether a key, credential or secret was used that the last report did not name.
    pub fn has_unreported_uses(core: &Core) -> bool {
        core.last_uses.has_added()
            || core.signers.uses.has_added()
            || core.extensions.get::<SecretReads>().has_added()
    }

    /// Returns the number of its uses.
    pub fn count(&self) -> usize {
        self.keys.len() + self.credentials.len() + self.secrets.len()
    }

    /// Notes its uses, as if `core` had answered those calls.
    pub fn note(&self, core: &Core) {
        core.last_uses.note_all(&self.keys);
        core.signers.uses.note_all(&self.credentials);
        core.extensions.get::<SecretReads>().note_all(&self.secrets);
    }
}

impl Core {
    /// Returns the standbys that serve or have served, except this server itself.
    pub fn other_standbys(&self) -> Result<Vec<ServingStandby>, Failure> {
        let stored = self
            .records
            .read::<StandbysRecord>(&StandbysRecord::name())?;
        let mut standbys = stored.map(|stored| stored.record.0).unwrap_or_default();
        if !standbys.is_empty() {
            let own = self.standby_id();
            standbys.retain(|standby| standby.id != own);
        }
        Ok(standbys)
    }

    /// Returns the other standbys that have not reported for a while, and so may have uses that the
    /// main site does not know.
    pub fn silent_standbys(&self) -> Result<Vec<ServingStandby>, Failure> {
        let (mut standbys, now) = (self.other_standbys()?, self.env.clock.now());
        standbys.retain(|standby| standby.is_silent(now));
        Ok(standbys)
    }

    /// Returns a warning that names the standbys that may not learn of ended sessions, if there are
    /// any.
    pub fn sessions_on_standbys(&self) -> Option<String> {
        let names = match self.silent_standbys() {
            Ok(silent) if silent.is_empty() => return None,
            Ok(silent) => Vec::from_iter(silent.into_iter().map(|it| it.name)).join(", "),
            Err(failure) => {
                tracing::warn!(%failure, "cannot read the list of standbys");
                "unknown, because their list cannot be read".to_owned()
            }
        };
        Some(format!(
            "A standby accepts the ended sessions until it reads the journal. Silent standbys: {names}."
        ))
    }

    /// Returns whether a key, credential or secret whose last known use is `known` could wrongly
    /// look unused, because a standby has not reported.
    pub fn may_lack_use(&self, known: Option<Millis>) -> Result<bool, Failure> {
        let is_recent =
            known.is_some_and(|time| self.env.clock.now().since(time.into()) < RECENT_USE);
        Ok(!is_recent && !self.silent_standbys()?.is_empty())
    }

    /// Records the uses in `reports`, and adds their standbys to the list. Each report comes with
    /// its sequence number. Returns whether any standby may now begin to serve.
    pub async fn take_reports(&self, reports: &[(u64, UseReport)]) -> Result<bool, Failure> {
        let (now, own) = (Millis::from(self.env.clock.now()), self.standby_id());
        let mut has_admitted = false;
        for (_, report) in reports {
            report.note(self);
        }
        self.update_standbys(|standbys| {
            for (number, report) in reports {
                has_admitted |= enter(standbys, *number, report, now);
            }
            // An entry with this server's own ID dates from before this server was promoted. Mark
            // it as no longer serving.
            for standby in standbys.iter_mut().filter(|standby| standby.id == own) {
                standby.until.get_or_insert(now);
            }
            // Let halted standbys serve again, because the main site serves again. INVARIANT: `may`
            // is checked after the list was read. `strongroom seal` first forbids `Activity::Lead`,
            // and then halts the standbys. If the list has that command's halt, `may` therefore
            // returns false, and the halt is not cleared.
            if self.may(Activity::Lead) {
                for standby in standbys {
                    has_admitted |= standby.halted.take().is_some();
                }
            }
        })
        .await?;
        Ok(has_admitted)
    }

    /// Declares the standbys called `name` gone, if they have stopped reporting, so that their
    /// reports are no longer expected. Returns the time of each one's last report.
    pub async fn accept_silent_standby(&self, name: &str) -> Result<Vec<Millis>, Failure> {
        let (now, mut heard) = (self.env.clock.now(), Vec::new());
        self.update_standbys(|standbys| {
            let named = standbys.iter_mut().filter(|it| it.name == name);
            for standby in named.filter(|it| it.is_silent(now)) {
                standby.until = Some(now.into());
                heard.push(standby.heard);
            }
        })
        .await?;
        Ok(heard)
    }

    /// Copies the list of the other standbys to a file in the data folder `data`, which
    /// [`listed_in`] reads. This function blocks.
    pub fn publish_standbys(&self, data: &Path) -> Result<(), Failure> {
        let mut standbys = self.other_standbys()?;
        // The report number and its time change every minute, and no search needs them. Resetting
        // them avoids rewriting the file each time.
        for standby in &mut standbys {
            (standby.report, standby.heard) = (0, standby.since);
        }
        if listed_in(data).is_ok_and(|listed| listed == standbys) {
            return Ok(());
        }
        replace_file(data, LIST_FILE, &StandbysRecord(standbys).to_bytes())
            .map_err(|error| Cause::File(LIST_FILE, error.kind()).into())
    }

    fn standby_id(&self) -> [u8; 16] {
        standby_id(&self.audit, self.settings.machine.as_ref())
    }

    /// Applies `change` to the list. A damaged record is replaced, because the reports in the
    /// backup target rebuild it.
    async fn update_standbys(
        &self,
        change: impl FnOnce(&mut Vec<ServingStandby>),
    ) -> Result<(), Failure> {
        let name = StandbysRecord::name();
        let (expect, stored) = self.records.read_replaceable::<StandbysRecord>(&name)?;
        let mut record = stored.clone().unwrap_or_default();
        change(&mut record.0);
        let is_absent = expect == Expect::Absent && record.0.is_empty();
        if is_absent || stored.as_ref() == Some(&record) {
            return Ok(());
        }
        let changes = Changes::default()
            .using_reserve()
            .put(name, expect, &record);
        self.records.commit_from_any_node(changes).await
    }
}

/// Returns the ID under which the main site lists the standby that writes `audit`. A copy of the
/// data folder has the same log ID, so the ID also covers the folder's creation time and the
/// machine.
pub fn standby_id(audit: &AuditLog, machine: Option<&Machine>) -> [u8; 16] {
    let birth = folder_of(audit.folder()).metadata().map_or(0, |folder| {
        let time = folder.created().ok();
        let time = time.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        time.map_or(folder.ino().into(), |time| time.as_nanos())
    });
    let machine = machine.and_then(|machine| machine.id.as_deref());
    let digest = sha256(&[
        &audit.id(),
        &birth.to_be_bytes(),
        machine.unwrap_or_default(),
    ]);
    digest.first_chunk().copied().unwrap_or_default()
}

/// Returns the other standbys of the server whose data folder is `data`, as it last saw them.
pub fn listed_in(data: &Path) -> io::Result<Vec<ServingStandby>> {
    let Some(bytes) = read_file(&data.join(LIST_FILE), LIST_BYTES_MAX)? else {
        return Ok(Vec::new());
    };
    let record = StandbysRecord::from_bytes(&bytes);
    let damaged = |_| io::Error::other(format!("{LIST_FILE} is damaged; unseal the server"));
    Ok(record.map_err(damaged)?.0)
}

/// Notes the report `number`, and returns whether that newly lists its standby as serving.
fn enter(standbys: &mut Vec<ServingStandby>, number: u64, report: &UseReport, now: Millis) -> bool {
    if let Some(known) = standbys.iter_mut().find(|it| it.id == report.id) {
        // Ignore a report that is already noted. The main server reads the last report again at
        // each start.
        if number <= known.report {
            return false;
        }
        (known.report, known.heard) = (number, now);
        known.name.clone_from(&report.name);
        return known.until.take().is_some();
    }
    if standbys.len() >= STANDBYS_MAX {
        match standbys.iter().position(|it| it.until.is_some()) {
            Some(former) => drop(standbys.remove(former)),
            None => return false,
        }
    }
    standbys.push(ServingStandby {
        id: report.id,
        name: report.name.clone(),
        since: now,
        until: None,
        report: number,
        heard: now,
        halted: None,
    });
    true
}
