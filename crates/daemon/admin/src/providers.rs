//! Adds, lists and removes the identity providers in the store.
//!
//! INVARIANT: trusting one cluster never changes the trust in another. A token names only its
//! issuer, so two clusters with one issuer could act as each other's service accounts.

use serde::{Deserialize, Serialize};
use strongroom_audit::{Record, Value};
use strongroom_base::hex;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::Failure;
use strongroom_core::identity::ended_sessions::{self, End, Source};
use strongroom_core::identity::oidc::{PROVIDERS_MAX, Providers, Summary, host_of};
use strongroom_core::storage::records::{AddedProviderRecord, OidcKeySetRecord, ProviderKeys};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::repository::oidc_providers::added_provider_name;
use strongroom_core::unsealed::Core;
use strongroom_core::unsealed::provider_keys::key_set_name;
use strongroom_core::unsealed::removed_providers;
use strongroom_crypto::digest::sha256;
use strongroom_store::Expect;

pub use strongroom_core::unsealed::added_providers::ListedProvider;

/// The largest JWK set that is stored.
pub const KEY_SET_BYTES_MAX: usize = 64 << 10;
/// The longest audience or discovery URL.
const TEXT_BYTES_MAX: usize = 255;
/// The audience that AWS's SDKs and Kubernetes examples use.
const AUDIENCE: &str = "sts.amazonaws.com";
const OWN_ISSUER: &str = "if this is another cluster, give it an issuer of its own: put a new \
                          --service-account-issuer first in the flags of its API server";

/// A provider to trust, or its new keys.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewProvider {
    /// The issuer, as its tokens write it.
    pub issuer: String,
    /// If empty, the former ones, or else `sts.amazonaws.com`.
    pub audiences: Vec<String>,
    /// Its JWK set. Without one, the server fetches the keys.
    pub keys: Option<String>,
    /// Its metadata, if that is not below the issuer.
    pub discovery_url: Option<String>,
    /// Whether the operator confirms that it is the trusted provider, and may lose keys or audiences.
    pub replaces: bool,
    /// Whether it may even have none of the former keys. A change then ends its sessions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trusts_unrelated_keys: bool,
}

/// The effect of [`NewProvider`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Effect {
    /// The issuer was not trusted before.
    Added,
    /// Its keys or audiences have changed.
    Renewed,
    /// It was already trusted in this way.
    Unchanged,
}

/// The outcome of [`NewProvider`].
#[derive(Serialize, Deserialize)]
pub struct Trusted {
    /// What has changed.
    pub effect: Effect,
    /// The other issuers that have one of its keys, and whose tokens it can therefore sign.
    pub shares_keys_with: Vec<String>,
    /// Present if the change has ended the sessions of the former keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<SessionsEnded>,
}

/// Says that a change has ended the provider's sessions.
#[derive(Serialize, Deserialize)]
pub struct SessionsEnded {
    /// Names the standbys that may still accept them.
    pub standbys: Option<String>,
}

/// Makes concurrent operators take turns.
#[derive(Default)]
struct Turn(tokio::sync::Mutex<()>);

/// Stores the provider, or renews it. Call it on the leader.
pub(super) async fn add(core: &Core, new: NewProvider) -> Result<Trusted, Unchanged> {
    core.check_reserve()?;
    let turn = core.extensions.get::<Turn>();
    let _turn = turn.0.lock().await;
    // Once it is stored, the sessions of a table that was just removed would count as its own.
    removed_providers::end_sessions(core).await?;
    let (issuer, name) = (&new.issuer, added_provider_name(&new.issuer));
    let (expect, before) = core
        .records
        .read_replaceable::<AddedProviderRecord>(&name)?;
    let record = new.record(before.as_ref())?;
    let wanted = examine(&record).await?;
    let (configured, added) = (configured(core), added(core)?);
    let others = configured.iter().chain(&added);
    let others = others.filter(|it| it.issuer != *issuer && it.shares_key_with(&wanted));
    let shares_keys_with = others.map(|it| it.issuer.clone()).collect();
    let effect = match configured.iter().find(|it| it.issuer == *issuer) {
        Some(table) if expect == Expect::Absent => compare_with_table(table, &wanted, &new)?,
        _ if expect == Expect::Absent && added.len() >= PROVIDERS_MAX => {
            return Err(refuse(format!(
                "{PROVIDERS_MAX} providers are stored; nothing was changed\n  remove one first"
            )));
        }
        _ if expect == Expect::Absent => Effect::Added,
        _ if before.as_ref() == Some(&record) => Effect::Unchanged,
        _ => {
            let known = added.iter().find(|it| it.issuer == *issuer);
            if !new.trusts_unrelated_keys {
                require_related(before.as_ref(), known, &record, &wanted)?;
                if !new.replaces {
                    require_no_loss(before.as_ref(), known, &record, &wanted)?;
                }
            }
            Effect::Renewed
        }
    };
    if effect == Effect::Unchanged && new.trusts_unrelated_keys {
        // A table can have settings that a stored provider cannot, such as those of single sign-on.
        let remedy = match expect {
            Expect::Absent => {
                "restart each node without its [[oidc]] table, and then with it again".to_owned()
            }
            _ => format!(
                "run `strongroom provider remove {issuer}`, and then repeat this command with all its audiences"
            ),
        };
        return Err(refuse(format!(
            "the provider is already trusted in this way, so no session was ended\n  to end its \
             sessions, {remedy}"
        )));
    }
    let mut ended = None;
    if effect != Effect::Unchanged {
        let (audiences, keys) = (record.audiences.join(" "), describe(&record.keys));
        let details = [
            ("issuer", issuer.as_str()),
            ("audiences", audiences.as_str()),
            ("keys", keys.as_str()),
        ];
        let mut changes = Changes::default().put(name, expect, &record);
        let keeps_source = before.as_ref().is_some_and(|it| it.keys == record.keys);
        if !keeps_source {
            changes = forget_keys(core, before, changes)?;
        }
        if !keeps_source || new.trusts_unrelated_keys {
            changes = forget_keys(core, Some(record), changes)?;
        }
        if new.trusts_unrelated_keys && effect == Effect::Renewed {
            ended = commit_and_end(core, issuer, changes, "AddIdentityProvider", &details).await?;
        } else {
            commit(core, changes, "AddIdentityProvider", &details).await?;
        }
    }
    Ok(Trusted {
        effect,
        shares_keys_with,
        ended,
    })
}

/// Removes a stored provider, even a damaged one, and ends its sessions if the stored version allows
/// that. Call it on the leader.
pub(super) async fn remove(core: &Core, issuer: &str) -> Result<Option<SessionsEnded>, Unchanged> {
    core.check_reserve()?;
    let turn = core.extensions.get::<Turn>();
    let _turn = turn.0.lock().await;
    let name = added_provider_name(issuer);
    let (expect, record) = core
        .records
        .read_replaceable::<AddedProviderRecord>(&name)?;
    let Expect::At(version) = expect else {
        let is_configured = configured(core).iter().any(|it| it.issuer == *issuer);
        return Err(refuse(match is_configured {
            true => format!(
                "{issuer} is in the configuration; remove its [[oidc]] table, and restart each node"
            ),
            false => "no provider has this issuer; see `strongroom provider list`".to_owned(),
        }));
    };
    let changes = forget_keys(core, record, Changes::default().delete(name, version))?;
    let details = [("issuer", issuer)];
    Ok(commit_and_end(core, issuer, changes, "RemoveIdentityProvider", &details).await?)
}

/// Adds the deletion of the keys that were fetched for `provider` to `changes`. Otherwise a failed fetch
/// could bring a leaked key back later.
fn forget_keys(
    core: &Core,
    provider: Option<AddedProviderRecord>,
    changes: Changes,
) -> Result<Changes, Failure> {
    let Some(AddedProviderRecord {
        issuer,
        keys: ProviderKeys::Discovery(url),
        ..
    }) = provider
    else {
        return Ok(changes);
    };
    let name = key_set_name(&issuer, &url);
    Ok(
        match core.records.read_replaceable::<OidcKeySetRecord>(&name)? {
            (Expect::At(version), _) => changes.delete(name, version),
            _ => changes,
        },
    )
}

impl NewProvider {
    fn record(
        &self,
        before: Option<&AddedProviderRecord>,
    ) -> Result<AddedProviderRecord, Unchanged> {
        let mut texts = self.audiences.iter().chain(&self.discovery_url);
        if texts.any(|text| !(1..=TEXT_BYTES_MAX).contains(&text.len())) {
            return Err(refuse(format!(
                "an audience or discovery URL has 1 to {TEXT_BYTES_MAX} bytes"
            )));
        }
        let keys = match (&self.keys, &self.discovery_url, before.map(|it| &it.keys)) {
            (Some(_), Some(_), _) => return Err(refuse("name keys or a discovery URL, not both")),
            (Some(set), None, _) if set.len() > KEY_SET_BYTES_MAX => {
                return Err(refuse(format!("the keys exceed {KEY_SET_BYTES_MAX} bytes")));
            }
            (Some(set), None, _) => ProviderKeys::Set(set.clone()),
            (None, Some(url), _) | (None, None, Some(ProviderKeys::Discovery(url))) => {
                ProviderKeys::Discovery(url.clone())
            }
            // OpenID Connect Discovery §4.1.
            (None, None, _) => ProviderKeys::Discovery(format!(
                "{}/.well-known/openid-configuration",
                self.issuer.trim_end_matches('/')
            )),
        };
        let audiences = match (self.audiences.is_empty(), before) {
            (false, _) => self.audiences.clone(),
            (true, Some(before)) => before.audiences.clone(),
            (true, None) => vec![AUDIENCE.to_owned()],
        };
        Ok(AddedProviderRecord {
            issuer: self.issuer.clone(),
            audiences,
            keys,
        })
    }
}

/// Validates the provider, and fetches its keys if it has none.
async fn examine(record: &AddedProviderRecord) -> Result<Summary, Unchanged> {
    let provider = Providers::of_record(record)
        .map_err(|reason| refuse(format!("{reason}; nothing was changed")))?;
    if let Some(discovery) = provider.discovery(&record.issuer) {
        discovery.fetch().await.map_err(|error| {
            refuse(format!(
                "the server cannot fetch the keys: {error}; nothing was changed\n  \
                 let it reach the provider, if need be through [proxy], or pass --keys"
            ))
        })?;
    }
    let summary = provider.summaries().next();
    summary.ok_or_else(|| refuse("the provider is invalid"))
}

/// A provider that rotates its keys publishes a former one beside the new one for a while. Keys that
/// are all new more likely belong to another cluster, whose pods would get the roles of this one.
fn require_related(
    before: Option<&AddedProviderRecord>,
    known: Option<&Summary>,
    record: &AddedProviderRecord,
    wanted: &Summary,
) -> Result<(), Unchanged> {
    if before.is_some_and(|before| before.keys == record.keys)
        || known.is_some_and(|known| known.shares_key_with(wanted))
    {
        return Ok(());
    }
    Err(refuse(format!(
        "none of these keys is trusted for the issuer {} yet, so they may belong to another \
         provider; nothing was changed\n  {OWN_ISSUER}\n  if it is the same one, pass \
         --trust-unrelated-keys, which gives these keys all its roles and ends its sessions",
        record.issuer
    )))
}

/// A renewal may only add. A clone of the trusted cluster has some of its keys too, and must not lock
/// it out. `before` and `known` are absent if the record is damaged.
fn require_no_loss(
    before: Option<&AddedProviderRecord>,
    known: Option<&Summary>,
    record: &AddedProviderRecord,
    wanted: &Summary,
) -> Result<(), Unchanged> {
    let issuer = &record.issuer;
    let keeps_keys = before.is_some_and(|before| before.keys == record.keys)
        || known.is_some_and(|known| !known.is_fetched && wanted.has_keys_of(known));
    if !keeps_keys {
        let conflict = match known.is_some_and(|known| known.is_fetched) {
            true => "whose keys the server fetches",
            false => "with keys that this one lacks",
        };
        return Err(refuse(format!(
            "a provider {conflict} already has the issuer {issuer}; nothing was changed\n  \
             {OWN_ISSUER}\n  if it is the same one, pass --replace to end the trust in its former keys"
        )));
    }
    let mut former = before.iter().flat_map(|before| &before.audiences);
    match former.find(|audience| !record.audiences.contains(audience)) {
        None => Ok(()),
        Some(lost) => Err(refuse(format!(
            "tokens for the audience {lost} would be refused; nothing was changed\n  \
             name it with --audience too, or pass --replace"
        ))),
    }
}

/// The configuration belongs to the operator's own tools, so its providers are never changed here.
fn compare_with_table(
    table: &Summary,
    wanted: &Summary,
    new: &NewProvider,
) -> Result<Effect, Unchanged> {
    let has_audiences = wanted
        .audiences
        .iter()
        .all(|it| table.audiences.contains(it));
    if table.has_keys_of(wanted) && wanted.has_keys_of(table) && has_audiences {
        return Ok(Effect::Unchanged);
    }
    let remedy =
        "change its table or key file, or remove the table, restart and repeat this command";
    Err(refuse(format!(
        "the configuration has the issuer {} with other keys or audiences; nothing was changed\n  {}",
        new.issuer,
        match table.shares_key_with(wanted) {
            true => remedy.to_owned(),
            false => format!("{OWN_ISSUER}\n  if it is the same one, {remedy}"),
        }
    )))
}

fn configured(core: &Core) -> Vec<Summary> {
    core.settings
        .identity_providers
        .load()
        .summaries()
        .collect()
}

fn added(core: &Core) -> Result<Vec<Summary>, Failure> {
    let all = core.added_providers()?;
    Ok(all.iter().flat_map(|it| it.summaries()).collect())
}

fn describe(keys: &ProviderKeys) -> String {
    match keys {
        ProviderKeys::Set(set) => format!("sha256:{}", hex::encode(&sha256(&[set.as_bytes()]))),
        ProviderKeys::Discovery(url) => url.clone(),
    }
}

/// As [`commit`], and ends the sessions of `issuer` if the stored version allows that.
async fn commit_and_end(
    core: &Core,
    issuer: &str,
    changes: Changes,
    operation: &str,
    details: &[(&str, &str)],
) -> Result<Option<SessionsEnded>, Failure> {
    if !ended_sessions::is_possible(&core.records)? {
        commit(core, changes, operation, details).await?;
        return Ok(None);
    }
    // The change cannot be repeated, so it must not be committed without the end of the sessions.
    let ends = [Source::Provider(host_of(issuer)), Source::UnnamedProvider].map(End::all);
    let changes = ended_sessions::stage(core, changes, &ends)?;
    commit(core, changes, operation, details).await?;
    // This ends those that began during that commit.
    ended_sessions::end(core, &ends).await?;
    Ok(Some(SessionsEnded {
        standbys: core.sessions_on_standbys(),
    }))
}

/// Both a removal and a renewal can end access, so they may use the reserve of a full store.
async fn commit(
    core: &Core,
    changes: Changes,
    operation: &str,
    details: &[(&str, &str)],
) -> Result<(), Failure> {
    let event = Record {
        details: Some(Value::texts(details.iter().copied())),
        ..of_server(&core.env, operation)?
    };
    let changes = changes
        .using_reserve()
        .put_outbox(&event.event_id, &encoded(&event)?);
    core.records.commit(changes).await?;
    // This starts or ends the task that fetches the keys. The next token would do so too.
    if let Err(failure) = core.added_providers() {
        tracing::warn!(%failure, "cannot read the stored identity providers");
    }
    Ok(())
}

fn refuse(reason: impl Into<String>) -> Unchanged {
    Unchanged::Refused(reason.into())
}
