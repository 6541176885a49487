//! ProtectKey and UnprotectKey of Strongroom's own API. `guards` decides what a protection covers.
//!
//! INVARIANT: the HSM cluster of a protected key is protected. A commit that makes a protected key
//! depend on a cluster *renews* the cluster's protection: it rewrites that record unchanged. A call
//! that relies on a cluster having no protected keys reads that record before it searches for such
//! keys. If the two run concurrently, their commits therefore conflict.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{KeyProtectionRequest, ProtectionResponse};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::access::resolve::Naming;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::keys::multi_region::related;
use strongroom_core::protection::Protection;
use strongroom_core::storage::key::{CHANGEABLE, Key};
use strongroom_core::storage::repository::{Changes, KeyStoreName, Repository};

use crate::policies::name_key;
use crate::queries::KeyStoreQueries;
use crate::records::{Backend, KeyStoreRecord};

/// The most keys that a refusal names.
const NAMED_KEYS_MAX: usize = 10;

/// Protects a key together with its related multi-Region keys.
pub struct ProtectKey;

impl Operation for ProtectKey {
    type Input = KeyProtectionRequest;
    type Output = ProtectionResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(input)
    }

    fn condition_keys<'i>(_: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        name_key(None, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (records, key) = (&request.core().records, request.key()?);
        let (arn, now) = (protected_arn(key), request.env().clock.now());
        let protection = Protection::of_key(records, &key.name)?;
        let begun = protection.begin(records, arn.clone(), now)?;
        // Check the cluster even if the key is protected already. A restore can leave a protected
        // key in an unprotected cluster, and the call must not report success then.
        let mut changes = require_protected_store(records, key, begun.unwrap_or_default())?;
        if !protection.is_intact() {
            for key in related(records, key)? {
                require_lasting(&key)?;
                changes = changes.relying_on_key(&key);
            }
            request.commit(changes).await?;
        }
        Ok(ProtectionResponse { arn: arn.into() })
    }
}

/// Ends the protection of a key and its related keys, which needs approval.
pub struct UnprotectKey;

impl Operation for UnprotectKey {
    type Input = KeyProtectionRequest;
    type Output = ProtectionResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(input)
    }

    fn condition_keys<'i>(_: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        name_key(None, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let key = request.key()?;
        let protection = Protection::of_key(&request.core().records, &key.name)?;
        if protection.is_on() {
            request.commit(protection.end(Changes::default())).await?;
        }
        let arn = protected_arn(key).into();
        Ok(ProtectionResponse { arn })
    }
}

fn targets(input: &KeyProtectionRequest) -> Vec<Target<'_>> {
    vec![Target::Key {
        reference: input.key_id.as_str(),
        naming: Naming::KeyOrAlias,
    }]
}

/// Returns the ARN under which `key` is listed as protected, together with its related keys.
pub fn protected_arn(key: &Key) -> String {
    match key.record.multi_region {
        Some(_) => (key.arn).replacen(&format!(":{}:", key.name.region), ":*:", 1),
        None => key.arn.clone(),
    }
}

/// Refuses to protect a key that is pending deletion or has expiring material. A timer would later
/// destroy that key or material without any approval.
fn require_lasting(key: &Key) -> Result<(), Failure> {
    let mut materials = key.record.materials.iter();
    let problem = if !CHANGEABLE.contains(&key.record.state) {
        "is pending deletion. Cancel that first, with `strongroom key cancel-deletion`."
    } else if materials.any(|material| material.token.is_some() && material.expires.is_some()) {
        "has imported material that expires. Import the same material again without an expiry."
    } else {
        return Ok(());
    };
    let text = format!("{} cannot be protected, because it {problem}", key.arn);
    Err(refuse_with(KmsException::KmsInvalidState, text))
}

/// Refuses to protect a key whose material one person could destroy in its custom key store. For a
/// key in a protected HSM cluster, adds the renewal of that protection to `changes`.
fn require_protected_store(
    records: &Repository,
    key: &Key,
    changes: Changes,
) -> Result<Changes, Failure> {
    let Some(link) = &key.record.key_store else {
        return Ok(changes);
    };
    let store = records.key_store(&KeyStoreName::of_key(&key.record, link))?;
    let store = store.ok_or(Cause::Inconsistent("a key's custom key store is missing"))?;
    let Backend::Cluster(settings) = &store.record.backend else {
        let text = format!(
            "{} cannot be protected, because it depends on a key in a token or an external key \
             manager, which this server cannot keep from being destroyed. Use the controls of that \
             system.",
            key.arn
        );
        return Err(refuse_with(KmsException::UnsupportedOperation, text));
    };
    let cluster = Protection::of(records, key.name.account, &settings.cluster)?;
    if !cluster.is_intact() {
        let text = format!(
            "The material of {} is in an HSM cluster that one person can delete. Protect that \
             first: `strongroom key protect --cluster {}`.",
            key.arn, settings.cluster
        );
        return Err(refuse_with(KmsException::KmsInvalidState, text));
    }
    let changes = changes.relying_on(store.name.store_name(), store.version);
    Ok(cluster.renewed_by(changes))
}

/// Refuses an update that moves protected keys to a cluster that is not protected.
pub(crate) fn require_protected_destination(
    records: &Repository,
    old: &KeyStoreRecord,
    new: &KeyStoreRecord,
    changes: Changes,
) -> Result<Changes, Failure> {
    let (from, to) = match (&old.backend, &new.backend) {
        (Backend::Cluster(from), Backend::Cluster(to)) if from.cluster != to.cluster => (from, to),
        _ => return Ok(changes),
    };
    let destination = Protection::of(records, new.account, &to.cluster)?;
    if destination.is_intact() {
        return Ok(destination.renewed_by(changes));
    }
    let source = Protection::of(records, old.account, &from.cluster)?;
    let problem = format!(
        "The new cluster needs `strongroom key protect --cluster {}`",
        to.cluster
    );
    require_no_protected_keys(records, &old.full_name(), &problem)?;
    // The commit must conflict if the source cluster's protection changes meanwhile. If that
    // cluster is unprotected, the core's approval gate, which every commit of a call passes, adds
    // this expectation itself.
    Ok(match source.is_on() {
        true => source.relied_on_by(changes),
        false => changes,
    })
}

/// Refuses with `problem` and the IDs of the protected keys in `store`, if it has any.
pub(crate) fn require_no_protected_keys(
    records: &Repository,
    store: &KeyStoreName,
    problem: &str,
) -> Result<(), Failure> {
    let (mut protected, mut after) = (Vec::new(), None);
    loop {
        let page = records.list_key_store_keys(store, after.as_ref())?;
        for entry in page.records {
            if Protection::of(records, store.account, entry.key.as_str())?.is_on() {
                protected.push(entry.key.as_str().to_owned());
            }
        }
        after = page.next;
        if after.is_none() || protected.len() > NAMED_KEYS_MAX {
            break;
        }
    }
    if protected.is_empty() {
        return Ok(());
    }
    if protected.len() > NAMED_KEYS_MAX {
        protected.truncate(NAMED_KEYS_MAX);
        protected.push("and others".to_owned());
    }
    let text = format!(
        "{problem}, because the key store {} has protected keys: {}. To do without that, run \
         `strongroom key unprotect` for each of them first.",
        store.id,
        protected.join(", ")
    );
    Err(refuse_with(KmsException::Validation, text))
}
