//! The identity providers that `strongroom provider add` has stored. For each token, the provider
//! of its issuer is looked up in the store, so a change applies on every node as soon as it is
//! acknowledged.
//!
//! INVARIANT: a stored provider takes precedence over an `[[oidc]]` table of the configuration with
//! the same issuer. The command refuses an issuer that is configured, so such a table was added
//! later. Two Kubernetes clusters can have the same issuer, and a table for one of them must not
//! replace the trust in the other.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use serde::{Deserialize, Serialize};
use strongroom_health::{Condition, Finding};
use tokio::runtime::Handle;

use super::Core;
use super::provider_keys::{self, Refresher};
use crate::failure::{Failure, Unreadable, skip_damage};
use crate::identity::ended_sessions::{self, Source};
use crate::identity::oidc::discovery::Discovery;
use crate::identity::oidc::{Providers, Unverified, host_of};
use crate::storage::records::{AddedProviderRecord, Millis};
use crate::threads::sharded::locked;

/// A provider that the server trusts.
#[derive(Serialize, Deserialize)]
pub struct ListedProvider {
    /// The issuer, as its tokens write it.
    pub issuer: String,
    /// The client IDs that its tokens may be issued to.
    pub audiences: Vec<String>,
    /// Whether it comes from an `[[oidc]]` table of the configuration, and not from the store.
    pub is_configured: bool,
    /// Whether the server fetches its keys.
    pub is_fetched: bool,
    /// The number of keys that this node has.
    pub keys: usize,
}

/// The stored providers that this node has used, parsed from their records.
#[derive(Default)]
struct Loaded {
    /// The server and the runtime for the tasks that fetch keys. Absent until the server's jobs
    /// start.
    owner: OnceLock<(Weak<Core>, Handle)>,
    by_issuer: Mutex<BTreeMap<String, (Origin, Arc<Providers>)>>,
    /// After a promotion, the providers that this server had as a standby. They are kept until
    /// [`start`] has passed their keys on to the new providers.
    predecessors: Mutex<Vec<Arc<Discovery>>>,
}

/// The stored state from which a provider was loaded.
struct Origin {
    record: AddedProviderRecord,
    /// When the provider's sessions were last ended, as of the time of loading. If the store later
    /// shows a newer end, the provider is loaded anew, because the keys that were fetched may have
    /// leaked. That happens, for example, after a removal of the provider that this node has not
    /// noticed.
    ended: Option<Millis>,
}

/// Starts to fetch the keys of the configured and the stored providers.
pub async fn start(core: &Arc<Core>) -> Result<(), Failure> {
    // Fetching begins even if this fails, because outdated key sets that remain in the store are
    // never used.
    let deleted = provider_keys::delete_outdated(core).await;
    let (runtime, loaded) = (Handle::current(), core.extensions.get::<Loaded>());
    for discovery in core.settings.identity_providers.load().discoveries() {
        let predecessor = loaded.predecessor_of(discovery);
        Refresher::start(
            Arc::downgrade(core),
            discovery,
            predecessor.as_deref(),
            |_, _| true,
            &runtime,
        );
    }
    loaded.owner.get_or_init(|| (Arc::downgrade(core), runtime));
    // A token that arrived before now may have loaded a provider that has no task to fetch its
    // keys. Load all providers again.
    locked(&loaded.by_issuer).clear();
    if let Err(failure) = core.added_providers() {
        tracing::warn!(%failure, "cannot read the stored identity providers");
    }
    locked(&loaded.predecessors).clear();
    deleted
}

/// Lets a standby load the providers that the main site has added, and drop the keys whose
/// withdrawal the main site has stored. Call it after the journal has brought changes.
pub fn follow_main_site(standby: &Core) {
    for discovery in discoveries(standby) {
        provider_keys::follow_main_site(standby, &discovery);
    }
}

/// Passes the identity providers' keys from `standby`, the server before its promotion, to
/// `promoted`, the same server after it. Call it before [`start`].
pub fn hand_over(standby: &Core, promoted: &Core) {
    follow_main_site(standby);
    *locked(&promoted.extensions.get::<Loaded>().predecessors) = discoveries(standby);
}

fn discoveries(core: &Core) -> Vec<Arc<Discovery>> {
    if let Err(failure) = core.added_providers() {
        tracing::debug!(%failure, "cannot read the stored identity providers");
    }
    let configured = core.settings.identity_providers.load();
    let mut all = Vec::from_iter(configured.discoveries().cloned());
    for (_, providers) in locked(&core.extensions.get::<Loaded>().by_issuer).values() {
        all.extend(providers.discoveries().cloned());
    }
    all
}

/// Returns the providers whose keys cannot be fetched, and the `[[oidc]]` tables that are not used.
pub fn findings(core: &Core) -> Vec<Finding> {
    let configured = core.settings.identity_providers.load();
    let mut findings = Vec::from_iter(configured.discoveries().filter_map(|it| it.finding()));
    let loaded = core.extensions.get::<Loaded>();
    let added = Vec::from_iter(
        locked(&loaded.by_issuer)
            .values()
            .flat_map(|(_, providers)| providers.discoveries().cloned()),
    );
    for discovery in added {
        findings.extend(discovery.finding().filter(|_| is_in_use(core, &discovery)));
    }
    for provider in configured.summaries() {
        let issuer = &provider.issuer;
        if matches!(core.records.added_provider(issuer), Ok(Some(_))) {
            findings.push(Condition::OidcRefreshFailing.found(
                format!("the [[oidc]] table of {issuer} is not used, because `strongroom provider add` has stored that issuer"),
                format!("remove the table and restart, or run `strongroom provider remove {issuer}`"),
            ));
        }
    }
    findings
}

impl Core {
    /// Returns the providers among which the tokens of `issuer` are verified.
    pub fn providers_for(&self, issuer: Option<&str>) -> Result<Arc<Providers>, Failure> {
        let added = issuer.map(|issuer| self.added_provider(issuer));
        Ok(added
            .transpose()?
            .flatten()
            .unwrap_or_else(|| self.settings.identity_providers.load_full()))
    }

    /// Refreshes the keys of the token's issuer if they do not verify it. Errors: IDPCommunicationError.
    pub async fn refresh_provider_of(&self, token: &str) -> Result<(), Failure> {
        // Verification reports a malformed token.
        let Ok(unverified) = Unverified::read(token) else {
            return Ok(());
        };
        let providers = self.providers_for(unverified.issuer())?;
        Ok(providers.refresh_for(token).await?)
    }

    /// Returns the host and path of every provider.
    pub fn provider_hosts(&self) -> Result<Vec<String>, Failure> {
        let configured = self.settings.identity_providers.load();
        let mut hosts = Vec::from_iter(configured.hosts().map(str::to_owned));
        for record in self.records.added_providers()? {
            let host = host_of(&record.issuer);
            if !configured.has_host(host) {
                hosts.push(host.to_owned());
            }
        }
        Ok(hosts)
    }

    /// Returns the stored and the configured providers, by issuer. The command line and the console
    /// both show this list.
    pub fn listed_providers(&self) -> Result<Vec<ListedProvider>, Failure> {
        let added = self.added_providers()?.into_iter().map(|set| (set, false));
        let configured = (self.settings.identity_providers.load_full(), true);
        let mut listed = Vec::new();
        for (providers, is_configured) in added.chain([configured]) {
            listed.extend(providers.summaries().map(|provider| ListedProvider {
                keys: provider.key_count(),
                is_fetched: provider.is_fetched,
                issuer: provider.issuer,
                audiences: provider.audiences,
                is_configured,
            }));
        }
        listed.sort_by(|one, other| one.issuer.cmp(&other.issuer));
        Ok(listed)
    }

    /// Returns each stored provider that can be read.
    pub fn added_providers(&self) -> Result<Vec<Arc<Providers>>, Failure> {
        let records = self.records.added_providers()?;
        let loaded = self.extensions.get::<Loaded>();
        locked(&loaded.by_issuer)
            .retain(|issuer, _| records.iter().any(|record| record.issuer == *issuer));
        records
            .into_iter()
            .map(|it| loaded.parse(self, it))
            .collect()
    }

    fn added_provider(&self, issuer: &str) -> Result<Option<Arc<Providers>>, Failure> {
        let loaded = self.extensions.get::<Loaded>();
        let Some(record) = self.records.added_provider(issuer)? else {
            locked(&loaded.by_issuer).remove(issuer);
            return Ok(None);
        };
        loaded.parse(self, record).map(Some)
    }
}

impl Loaded {
    fn predecessor_of(&self, discovery: &Discovery) -> Option<Arc<Discovery>> {
        let own = &discovery.options;
        let is_same =
            |it: &&Arc<Discovery>| it.options.issuer == own.issuer && it.options.url == own.url;
        locked(&self.predecessors).iter().find(is_same).cloned()
    }

    fn parse(&self, core: &Core, record: AddedProviderRecord) -> Result<Arc<Providers>, Failure> {
        let source = Source::Provider(host_of(&record.issuer));
        // Damage can be ignored here, because a damaged record of ended sessions already causes the
        // provider's sessions to be refused.
        let ended = skip_damage(ended_sessions::last_mark(&core.records, source))?.flatten();
        let mut by_issuer = locked(&self.by_issuer);
        if let Some((known, providers)) = by_issuer.get(&record.issuer)
            && known.record == record
            && known.ended >= ended
        {
            return Ok(Arc::clone(providers));
        }
        let providers = Arc::new(Providers::of_record(&record).map_err(|_| Unreadable)?);
        if let Some((core, runtime)) = self.owner.get() {
            for discovery in providers.discoveries() {
                let predecessor = self.predecessor_of(discovery);
                Refresher::start(
                    Weak::clone(core),
                    discovery,
                    predecessor.as_deref(),
                    is_in_use,
                    runtime,
                );
            }
        }
        by_issuer.insert(
            record.issuer.clone(),
            (Origin { record, ended }, Arc::clone(&providers)),
        );
        Ok(providers)
    }
}

/// Returns false once the provider of `discovery` has been changed or removed.
fn is_in_use(core: &Core, discovery: &Arc<Discovery>) -> bool {
    match core.added_provider(&discovery.options.issuer) {
        Ok(found) => {
            found.is_some_and(|it| it.discoveries().any(|own| Arc::ptr_eq(own, discovery)))
        }
        // Keep the provider, because the store may be readable again before the next round.
        Err(_) => true,
    }
}
