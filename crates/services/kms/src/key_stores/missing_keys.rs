//! Finds KMS keys whose material has vanished from their token. No backup of the server has that
//! material, so the loss must be reported while the token's own backups still have it.
//!
//! Each node checks its own token. A *round* checks one page of keys in each store, and a *pass* is
//! the series of rounds that covers all keys of a store.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::runner::{Next, Routine, release};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::key_stores::BackingKey;
use strongroom_core::storage::repository::KeyStoreName;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding, OCCURRENCES_MAX};
use strongroom_store::Cursor;
use strongroom_token_api::protocol::KeyName as ObjectName;

use super::token::Token;
use crate::queries::KeyStoreQueries;
use crate::records::{Backend, ConnectionState, KeyStoreRecord};

pub(crate) const JOB: &str = "the inventory of token keys";
const ROUND_INTERVAL: Duration = Duration::from_secs(5);
/// The interval between rounds during the first pass. It is short, because the findings are kept
/// only in memory, and a missing key must be reported again soon after a restart.
const FIRST_PASS_INTERVAL: Duration = Duration::from_millis(50);

/// The progress and the findings of the search for missing keys in one store.
#[derive(Default)]
struct Inventory {
    after: Option<Cursor>,
    /// Whether every key has been looked up once.
    has_passed: bool,
    /// Whether the last round advanced the first pass.
    is_in_first_pass: bool,
    missing: Vec<KeyName>,
    /// The keys that a working token could not look up. Every round tries them again.
    unchecked: BTreeMap<KeyName, Finding>,
}

/// The checks of one round in one store.
struct Batch {
    token: Arc<Token>,
    keys: BTreeMap<KeyName, ObjectName>,
    next: Option<Cursor>,
}

/// The background job that keeps the health findings about missing keys up to date.
#[derive(Default)]
pub(crate) struct Watch(BTreeMap<KeyStoreName, Inventory>);

impl Routine for Watch {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        let (service, inventories) = (release(core), &mut self.0);
        let result = round(&service, inventories).await;
        let Some(core) = service.upgrade() else {
            return Next::Stop;
        };
        core.record_job(JOB, result.as_ref().err());
        let missing = inventories
            .values()
            .flat_map(|inventory| &inventory.missing);
        core.health.post("missing token keys", missing.map(finding));
        let unchecked = inventories
            .values()
            .find_map(|inventory| inventory.unchecked.values().next().cloned());
        core.health
            .record_attempt("unchecked token keys", unchecked);
        match inventories.values_mut().fold(false, |any, inventory| {
            any | take(&mut inventory.is_in_first_pass)
        }) {
            true => Next::After(FIRST_PASS_INTERVAL),
            false => Next::After(ROUND_INTERVAL),
        }
    }
}

/// Checks one page of each store. It holds no strong reference to `service` while it waits for a
/// token, because sealing the server waits until all such references are dropped.
async fn round(
    service: &Weak<Core>,
    inventories: &mut BTreeMap<KeyStoreName, Inventory>,
) -> Result<(), Failure> {
    let stores = match service.upgrade() {
        Some(core) if core.is_current() && !core.settings.tokens.is_empty() => {
            core.records.all_key_stores()?
        }
        _ => return Ok(()),
    };
    let (mut previous, mut result) = (take(inventories), Ok(()));
    for name in stores.iter().map(KeyStoreRecord::full_name) {
        let mut inventory = previous.remove(&name).unwrap_or_default();
        let batch = service
            .upgrade()
            .map_or(Ok(None), |core| inventory.next_batch(&core, &name));
        match batch {
            Ok(Some(batch)) => inventory.check(batch).await,
            Ok(None) => inventory.unchecked.clear(),
            Err(failure) => result = Err(failure),
        }
        inventories.insert(name, inventory);
    }
    result
}

impl Inventory {
    /// Returns the keys to check in this round: the next page, and the keys that are already
    /// reported as missing or unchecked. Returns `None` unless the store is connected to a token.
    fn next_batch(&mut self, core: &Core, name: &KeyStoreName) -> Result<Option<Batch>, Failure> {
        let is_needed = |key: &KeyName| !matches!(needed_object(core, key), Ok(None));
        self.missing.retain(is_needed);
        self.unchecked.retain(|key, _| is_needed(key));
        let Some(store) = core.records.key_store(name)? else {
            return Ok(None);
        };
        let (ConnectionState::Connected, Backend::Token(settings)) =
            (store.record.state, &store.record.backend)
        else {
            return Ok(None);
        };
        // The condition `key_store_failing` reports a token that is not configured or fails.
        let Ok(token) = Token::of(core, &store, settings) else {
            return Ok(None);
        };
        let page = core
            .records
            .list_key_store_keys(name, self.after.as_ref())?;
        let listed = page.records.into_iter().map(|member| KeyName {
            account: name.account,
            region: name.region.clone(),
            id: member.key,
        });
        let mut keys = BTreeMap::new();
        let reported = self.missing.iter().chain(self.unchecked.keys());
        for key in listed.chain(reported.cloned()) {
            let object = skip_damage(needed_object(core, &key))?.flatten();
            keys.extend(object.map(|object| (key, object)));
        }
        Ok(Some(Batch {
            token,
            keys,
            next: page.next,
        }))
    }

    async fn check(&mut self, batch: Batch) {
        for (key, object) in batch.keys {
            self.unchecked.remove(&key);
            match batch.token.has_key(object).await {
                Ok(true) => self.missing.retain(|missing| *missing != key),
                Ok(false) if self.missing.contains(&key) => {}
                Ok(false) => self.missing.push(key),
                // The token works, but cannot look up this key. Report that and continue, so that
                // one unreadable object does not hide other missing keys.
                Err(error) if batch.token.check().await.is_ok() => {
                    let finding = Condition::JobFailing.found(
                        format!("{} cannot be looked up in its token: {error}", key.arn()),
                        "restart strongroom-token with the server's version, and check its log",
                    );
                    if self.unchecked.len() < OCCURRENCES_MAX {
                        let finding = finding.in_account(key.account);
                        self.unchecked.insert(key, finding);
                    }
                }
                Err(_) => return,
            }
            self.missing.truncate(OCCURRENCES_MAX);
        }
        self.has_passed |= batch.next.is_none();
        self.is_in_first_pass = !self.has_passed;
        self.after = batch.next;
    }
}

/// Returns the name of a key in its token, unless the key is deleted or pending deletion.
fn needed_object(core: &Core, name: &KeyName) -> Result<Option<ObjectName>, Failure> {
    let key = core
        .records
        .key(name)?
        .filter(|key| key.record.deletion.is_none());
    Ok(
        key.and_then(|key| match &key.record.key_store.as_ref()?.backing_key {
            BackingKey::Token(object) => Some(object.name),
            BackingKey::Handle(_) | BackingKey::External(_) => None,
        }),
    )
}

fn finding(key: &KeyName) -> Finding {
    let finding = Condition::TokenKeyMissing.found(
        format!("the material of {} is not in its token", key.arn()),
        "restore the object from a backup of the token, correct the --offer of an adopted key, or schedule the key's deletion",
    );
    finding.in_account(key.account)
}
