//! Lists the keys for a search that names none: those that `allow` gave the caller and, with
//! kms:ListKeys, the others that the caller may use. The server answers both questions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cryptoki_sys::CKR_DEVICE_ERROR;
use strongroom_aws::kms::{DescribeKeyRequest, DescribeKeyResponse, KeyMetadata, KeyUsageType};
use strongroom_aws::shape::Shape;
use strongroom_aws::strongroom::{
    ActionList, AssetType, DescribeOwnAccessRequest, DescribeOwnAccessResponse, HeldPermission,
    InventoryKey, InventoryPageSize, KeyFilter, KeyFilterList, ListOwnNamesRequest,
    ListOwnNamesResponse, PermissionLevel, SearchKeysRequest, SearchKeysResponse, Text,
};
use strongroom_base::id::KeyId;
use strongroom_http_client::Service;

use super::KEYS_VARIABLE;
use super::api::Api;
use super::key::{self, ALIAS_PREFIX, Key};
use crate::error::{Result, Rv};
use crate::log;

/// The most keys of an account that are examined one by one. Each costs two calls.
const INVENTORY_KEYS_MAX: i32 = 200;
const SPECS: [&str; 8] = [
    "RSA_2048",
    "RSA_3072",
    "RSA_4096",
    "ECC_NIST_P256",
    "ECC_NIST_P384",
    "ECC_NIST_P521",
    "ECC_SECG_P256K1",
    "ECC_NIST_EDWARDS25519",
];

/// The keys of a listing, each once under each of its labels.
#[derive(Default)]
struct Listing {
    keys: Vec<Arc<Key>>,
    /// By key ID, which the replicas of a key share.
    labels: BTreeMap<String, BTreeSet<String>>,
}

impl Listing {
    /// Fetches a key once, and adds it under those of `labels` that it does not have yet.
    fn add(&mut self, api: &Api, reference: &str, labels: &[&str]) -> Result<()> {
        let first = labels.first().copied().unwrap_or(reference);
        let Some(key) = Key::fetch(api, reference, first)? else {
            return Ok(());
        };
        let known = self.labels.entry(key.id.clone()).or_default();
        for label in labels {
            if known.insert((*label).to_owned()) {
                self.keys.push(match known.len() {
                    1 => Arc::clone(&key),
                    _ => key.with_further_label(label),
                });
            }
        }
        Ok(())
    }
}

/// Returns the keys with these names. A key appears under each alias and ARN that is named.
pub(super) fn named(api: &Api, names: &[String]) -> Result<Vec<Arc<Key>>> {
    if names.is_empty() {
        log::write(format_args!("{KEYS_VARIABLE} names no key"));
    }
    let mut listing = Listing::default();
    for name in names {
        let mut labels = vec![label(name)];
        labels.extend(name.starts_with("arn:").then_some(name.as_str()));
        listing.add(api, &key::reference(name), &labels)?;
    }
    Ok(listing.keys)
}

/// Returns the keys with which the caller may sign or decrypt, under each of their aliases, in the
/// order of their labels.
pub(super) fn usable(api: &Api) -> Result<Vec<Arc<Key>>> {
    let access = own_access(api)?;
    let mut names = BTreeMap::new();
    for held in access.iter().flat_map(|access| &access.permissions.0) {
        let arn = held.pattern.as_str();
        let is_usable = held.kind == AssetType::Key
            && match held.level {
                // These levels are also given for symmetric keys, which have no public key.
                PermissionLevel::Sign | PermissionLevel::Use => is_suitable(api, arn)?,
                _ => false,
            };
        if is_usable {
            names.insert(arn.to_owned(), names_of_given(api, held)?);
        }
    }
    if access.as_ref().is_some_and(may_list) {
        for entry in inventory(api)? {
            if !names.contains_key(entry.arn.as_str()) && may_use(api, &entry)? {
                let all = names_in(&entry).map(str::to_owned).collect();
                names.insert(entry.arn.as_str().to_owned(), all);
            }
        }
    }
    let mut listing = Listing::default();
    for (arn, all) in &names {
        listing.add(
            api,
            arn,
            &Vec::from_iter(all.iter().map(|name| label(name))),
        )?;
    }
    let mut keys = listing.keys;
    if keys.is_empty() {
        log::write(format_args!(
            "found no key to use; an administrator can run `strongroom allow NAME --key KEY --sign`, \
             or name the keys of other policies in {KEYS_VARIABLE}"
        ));
    }
    keys.sort_by(|first, second| first.label.cmp(&second.label));
    Ok(keys)
}

/// Returns the first alias of a key if the caller may know it, and otherwise its ID.
pub(super) fn label_of(api: &Api, id: &KeyId) -> Result<String> {
    let (id, access) = (id.as_str(), own_access(api)?);
    let mut given = access.iter().flat_map(|access| &access.permissions.0);
    let suffix = format!(":key/{id}");
    if let Some(held) = given.find(|held| held.pattern.as_str().ends_with(&suffix)) {
        return Ok(label(held.name.as_str()).to_owned());
    }
    let page = match access.as_ref().is_some_and(may_list) {
        true => search(api, &[("name", id)])?,
        false => None,
    };
    let mut entries = page.iter().flat_map(|page| &page.keys.0);
    let entry = entries.find(|entry| entry.key_id.as_str() == id);
    let name = entry.and_then(|entry| names_in(entry).next());
    Ok(name.map_or(id, label).to_owned())
}

/// Returns the label for an alias, a key ID or an ARN. An alias keeps its prefix if a search would
/// otherwise take it for the name of another key.
fn label(name: &str) -> &str {
    let resource = name
        .splitn(6, ':')
        .nth(5)
        .filter(|_| name.starts_with("arn:"));
    let name = resource.map_or(name, |it| it.strip_prefix("key/").unwrap_or(it));
    let short = name.strip_prefix(ALIAS_PREFIX);
    short
        .filter(|short| key::reference(short) == name)
        .unwrap_or(name)
}

/// Returns the aliases of a key, or else its ID.
fn names_in(entry: &InventoryKey) -> impl Iterator<Item = &str> {
    let aliases = entry.aliases.as_ref().filter(|all| !all.0.is_empty());
    let names = aliases.map_or(std::slice::from_ref(&entry.key_id), |all| all.0.as_slice());
    names.iter().map(Text::as_str)
}

/// Returns the names of a key that `allow` gave the caller. The permission has only the first.
fn names_of_given(api: &Api, held: &HeldPermission) -> Result<BTreeSet<String>> {
    let request = ListOwnNamesRequest {
        kind: AssetType::Key,
        prefix: held.pattern.as_str().into(),
        marker: None,
        includes_planned_deletion: None,
    };
    let page: Option<ListOwnNamesResponse> =
        ask(api, Service::STRONGROOM, "ListOwnNames", &request)?;
    let aliases = page.iter().flat_map(|page| &page.names.0).map(Text::as_str);
    Ok(aliases
        .chain([held.name.as_str()])
        .map(str::to_owned)
        .collect())
}

fn own_access(api: &Api) -> Result<Option<DescribeOwnAccessResponse>> {
    let request = DescribeOwnAccessRequest::default();
    ask(api, Service::STRONGROOM, "DescribeOwnAccess", &request)
}

/// Asking first keeps a denial out of the audit log.
fn may_list(access: &DescribeOwnAccessResponse) -> bool {
    let mut denied = access.denied_actions.0.iter();
    denied.all(|action| action.as_str() != "kms:ListKeys")
}

fn is_suitable(api: &Api, arn: &str) -> Result<bool> {
    let request = DescribeKeyRequest {
        key_id: arn.into(),
        grant_tokens: None,
    };
    let response: Option<DescribeKeyResponse> = ask(api, Service::KMS, "DescribeKey", &request)?;
    let metadata = response.and_then(|response| response.key_metadata);
    Ok(metadata.as_ref().and_then(action_on).is_some())
}

/// Returns the action that the slot would take with a key, if it can show the key.
fn action_on(key: &KeyMetadata) -> Option<&'static str> {
    let usage = key.key_usage.filter(|_| {
        key.key_spec
            .is_some_and(|spec| SPECS.contains(&spec.as_str()))
    });
    match usage? {
        KeyUsageType::SignVerify => Some("kms:Sign"),
        KeyUsageType::EncryptDecrypt => Some("kms:Decrypt"),
        _ => None,
    }
}

/// Returns the account's asymmetric keys, or none if there are too many: a part of them would be
/// an arbitrary one.
fn inventory(api: &Api) -> Result<Vec<InventoryKey>> {
    let filters = [("spec", &*SPECS.join(",")), ("state", "Enabled,Disabled")];
    match search(api, &filters)? {
        Some(page) if page.next_marker.is_none() => Ok(page.keys.0),
        Some(_) => {
            log::write(format_args!(
                "the account has too many asymmetric keys to list, so only those from `strongroom \
                 allow` are listed; select others by label, or name them in {KEYS_VARIABLE}"
            ));
            Ok(Vec::new())
        }
        None => Ok(Vec::new()),
    }
}

fn search(api: &Api, filters: &[(&str, &str)]) -> Result<Option<SearchKeysResponse>> {
    let filters = filters.iter().map(|(name, value)| KeyFilter {
        name: (*name).into(),
        value: (*value).into(),
    });
    let request = SearchKeysRequest {
        filters: Some(KeyFilterList(filters.collect())),
        limit: Some(InventoryPageSize(INVENTORY_KEYS_MAX)),
        ..SearchKeysRequest::default()
    };
    ask(api, Service::STRONGROOM, "SearchKeys", &request)
}

fn may_use(api: &Api, entry: &InventoryKey) -> Result<bool> {
    let Some(action) = entry.metadata.as_ref().and_then(action_on) else {
        return Ok(false);
    };
    let request = DescribeOwnAccessRequest {
        resource: Some(entry.arn.as_str().into()),
        actions: Some(ActionList(vec![action.into(), "kms:GetPublicKey".into()])),
        ..DescribeOwnAccessRequest::default()
    };
    let access: Option<DescribeOwnAccessResponse> =
        ask(api, Service::STRONGROOM, "DescribeOwnAccess", &request)?;
    Ok(access.is_some_and(|access| access.denied_actions.0.is_empty()))
}

/// Calls an operation. A refusal of this question is logged, and leaves the other keys listed.
fn ask<Output: Shape>(
    api: &Api,
    service: Service,
    operation: &str,
    request: &impl Shape,
) -> Result<Option<Output>> {
    api.call(service, operation, None, request)
        .map(Some)
        .or_else(|failure| {
            failure.report("cannot list the keys");
            match failure.is_about_resource() {
                true => Ok(None),
                false => Err(Rv(CKR_DEVICE_ERROR)),
            }
        })
}
