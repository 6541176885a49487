//! Refreshes the signing keys of identity providers on every node, and stores the last usable *set*
//! of keys of each provider. A stored set is used only after a fetch has failed, because a store
//! that comes from a backup may hold keys that the provider has withdrawn. Keys that no fetch has
//! confirmed for [`AGE_MAX`] are not used at all.
//!
//! INVARIANT: a server that has fetched keys as a standby never uses the sets that the journal
//! brought into its data folder. A standby cannot change its store, so it may have seen a key
//! withdrawn that those sets still have. Its promotion deletes them.

use std::io;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_store::{
    Expect, Name, StoreError, StoreVersion, Table, folder_of, remove_file, replace_file,
};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::Core;
use crate::failure::{Cause, Failure};
use crate::identity::oidc::discovery::Discovery;
use crate::storage::records::OidcKeySetRecord;
use crate::storage::repository::Changes;

/// The name of the job in logs and health conditions.
pub const JOB: &str = "the stored keys of identity providers";
/// While this file is in the data folder, the stored sets may have keys that the server saw withdrawn.
const MARKER_FILE: &str = "provider-keys-outdated";
/// How long keys stay usable without a successful fetch. It is long enough for an outage over a
/// weekend. An attacker who can block the fetch can use a withdrawn key for this long.
const AGE_MAX: Duration = Duration::from_hours(72);
/// How often the stored time of an unchanged set is renewed.
const RENEWAL_INTERVAL: Duration = Duration::from_hours(6);
const RETRY_PAUSE: Duration = Duration::from_secs(30);
const CONFLICT_PAUSE: Duration = Duration::from_secs(1);
const CATCH_UP_PAUSE: Duration = Duration::from_millis(100);
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

type Saved = Result<(Expect, Option<OidcKeySetRecord>), Failure>;

/// Returns whether the keys of a provider are still needed.
type IsInUse = fn(&Core, &Arc<Discovery>) -> bool;

pub(super) struct Refresher {
    /// A weak reference, which is not upgraded during a fetch, so that a slow provider cannot delay
    /// sealing.
    core: Weak<Core>,
    discovery: Arc<Discovery>,
    is_in_use: IsInUse,
    name: Name,
    /// The version of the stored set that was read before the last successful fetch, or after a
    /// conflict in storing its result. That set may be older than the fetched keys, so the
    /// refresher must not fall back to it.
    superseded: Expect,
    /// When the present keys were last fetched or, if that is unknown, when a fetch first failed.
    confirmed: Option<UnixMillis>,
}

/// Marks the stored sets in the data folder `data` as unusable. Call it before a standby fetches keys.
pub fn mark_outdated(data: &Path) -> Result<(), Failure> {
    match data.join(MARKER_FILE).exists() {
        true => Ok(()),
        false => replace_file(data, MARKER_FILE, &[]).map_err(marker_failed),
    }
}

/// Deletes the sets that a promoted standby has from the former main site.
pub(super) async fn delete_outdated(core: &Core) -> Result<(), Failure> {
    if core.records.following().is_some() || !are_outdated(core) {
        return Ok(());
    }
    core.records.delete_table(Table::OidcKeySets).await?;
    remove_file(folder_of(core.audit.folder()), MARKER_FILE).map_err(marker_failed)
}

/// Lets a standby drop the keys whose withdrawal the main site has stored.
pub(super) fn follow_main_site(core: &Core, discovery: &Discovery) {
    if core.records.following().is_some()
        && let Ok(Some(stored)) = core
            .records
            .read::<OidcKeySetRecord>(&store_name(discovery))
    {
        discovery.narrow(stored.record.set);
    }
}

/// Returns the name of the stored keys that were fetched for `issuer` through the metadata at `url`.
pub fn key_set_name(issuer: &str, url: &str) -> Name {
    Name::new(Table::OidcKeySets, &[issuer.as_bytes(), url.as_bytes()])
}

fn store_name(discovery: &Discovery) -> Name {
    key_set_name(&discovery.options.issuer, &discovery.options.url)
}

fn are_outdated(core: &Core) -> bool {
    let marker = core.audit.folder().with_file_name(MARKER_FILE);
    marker.try_exists().unwrap_or(true)
}

fn marker_failed(error: io::Error) -> Failure {
    Cause::File(MARKER_FILE, error.kind()).into()
}

impl Refresher {
    /// Starts the task that refreshes the keys of one provider. It ends after `core` is closed, or
    /// once the provider is not in use. Until its first fetch, the provider has only the keys of
    /// `predecessor`: the same provider from before this standby was promoted.
    pub(super) fn start(
        core: Weak<Core>,
        discovery: &Arc<Discovery>,
        predecessor: Option<&Discovery>,
        is_in_use: IsInUse,
        runtime: &Handle,
    ) {
        discovery.reset(predecessor);
        // On a standby, drop the keys that the main site's stored set lacks. Do that before the
        // first fetch: afterwards, the older stored set could remove newly fetched keys.
        if let Some(core) = core.upgrade() {
            follow_main_site(&core, discovery);
        }
        let task = Self {
            core,
            discovery: Arc::clone(discovery),
            is_in_use,
            name: store_name(discovery),
            superseded: Expect::Absent,
            confirmed: None,
        };
        runtime.spawn(task.run());
    }

    async fn run(mut self) {
        // The stored set is read before the fetch, and the commit expects its version. A slow node
        // therefore cannot overwrite newer keys that another node has stored meanwhile.
        while let Some(saved) = self.read() {
            let (start, interval) = (Instant::now(), self.discovery.options.interval);
            self.discovery.probe_reviews();
            let next = match self.round(saved).await {
                None => start + interval,
                Some(pause) => Instant::now() + interval.min(pause),
            };
            let _due = timeout_at(next, self.discovery.requested()).await;
        }
    }

    fn read(&self) -> Option<Saved> {
        let core = self.core.upgrade()?;
        (self.is_in_use)(&core, &self.discovery).then(|| core.records.read_replaceable(&self.name))
    }

    /// Fetches and stores the keys once. Returns `None` on success, and otherwise the pause before
    /// a retry.
    async fn round(&mut self, saved: Saved) -> Option<Duration> {
        let _running = self.discovery.start_round().await;
        let set = match self.fetch().await {
            Ok(set) => set,
            Err(error) => {
                if let Some(now) = self.core.upgrade().map(|core| core.later_time()) {
                    self.fall_back(now);
                    if now.since(*self.confirmed.get_or_insert(now)) > AGE_MAX {
                        self.discovery.forget_keys();
                    }
                }
                self.discovery.finish_round(Some(error));
                return Some(RETRY_PAUSE);
            }
        };
        self.discovery.finish_round(None);
        let Some(core) = self.core.upgrade() else {
            return Some(RETRY_PAUSE);
        };
        let outcome = self.store(&core, saved, set).await;
        core.record_job(JOB, outcome.as_ref().err());
        match outcome {
            Ok(()) => None,
            Err(Failure::Conflict) => {
                // Another node has stored a set meanwhile. It may be older than the keys that this
                // node has just fetched, so do not fall back to it. The next fetch decides.
                if let Some(Ok((version, _))) = self.read() {
                    self.superseded = version;
                }
                Some(CONFLICT_PAUSE)
            }
            Err(_) => Some(RETRY_PAUSE),
        }
    }

    /// Fetches the keys. If the fetch fails on a node that has not caught up with its cluster, it
    /// is retried after a pause, or as soon as the node has caught up. Returning the failure would
    /// make the node use its stored set, which may lack a withdrawal. The wait harms nobody,
    /// because such a node serves no requests.
    async fn fetch(&self) -> Result<String, String> {
        let is_behind = || self.core.upgrade().is_some_and(|core| !core.is_current());
        loop {
            let was_behind = is_behind();
            let fetched = self.discovery.fetch().await;
            if fetched.is_ok() || !was_behind {
                return fetched.map_err(|error| error.to_string());
            }
            let retry = Instant::now() + self.discovery.options.interval.min(RETRY_PAUSE);
            while is_behind() && Instant::now() < retry {
                sleep(CATCH_UP_PAUSE).await;
            }
        }
    }

    /// Uses the keys that an earlier run or another node has stored.
    fn fall_back(&mut self, now: UnixMillis) {
        let is_unusable =
            |core: Arc<Core>| core.records.following().is_some() || are_outdated(&core);
        if self.core.upgrade().is_none_or(is_unusable) {
            return;
        }
        let issuer = &self.discovery.options.issuer;
        match self.read() {
            Some(Ok((version, Some(saved)))) if version != self.superseded => {
                let fetched = saved.fetched.map(UnixMillis::from);
                if fetched.is_some_and(|time| now.since(time) > AGE_MAX) {
                    return;
                }
                self.confirmed = self.confirmed.max(fetched);
                if let Err(error) = self.discovery.install(saved.set.as_bytes()) {
                    tracing::warn!(issuer, %error, "the provider's stored keys are unusable");
                }
            }
            Some(Err(failure)) => {
                tracing::warn!(issuer, %failure, "cannot read the provider's stored keys");
            }
            _ => {}
        }
    }

    async fn store(&mut self, core: &Core, saved: Saved, set: String) -> Result<(), Failure> {
        let now = core.later_time();
        self.confirmed = Some(now);
        let (expect, saved) = saved?;
        self.superseded = expect;
        let fetched = (core.records.version()? >= StoreVersion::V5).then_some(now.into());
        let same = saved.filter(|saved| saved.set == set);
        let is_new = same.is_none();
        let is_recent = |time: UnixMillis| time.since(now).max(now.since(time)) < RENEWAL_INTERVAL;
        let is_stored = same.is_some_and(|same| {
            fetched.is_none() || same.fetched.is_some_and(|time| is_recent(time.into()))
        });
        if is_stored || core.records.following().is_some() {
            return Ok(());
        }
        // The new set may withdraw a key, which ends access, so the commit may use the reserve of a
        // full store.
        let changes = Changes::default().using_reserve().put(
            self.name.clone(),
            expect,
            &OidcKeySetRecord { set, fetched },
        );
        let commit = timeout(COMMIT_TIMEOUT, core.records.commit_from_any_node(changes));
        commit.await.map_err(|_| StoreError::Uncertain)??;
        if is_new {
            let issuer = &self.discovery.options.issuer;
            tracing::info!(issuer, "stored new keys of an identity provider");
        }
        Ok(())
    }
}
