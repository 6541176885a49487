//! A service's declaration of how its resources are accessed: the KMS keys that they need, the
//! other resources that give the same access, and the permissions that its calls check without an
//! audit record.
//!
//! Every answer to "who can use this?" and "what is unused?" comes from these declarations.

use std::sync::Arc;
use std::time::Duration;

use strongroom_store::Cursor;

use super::resolve::{self, Naming, Reference};
use super::tables::AccessTable;
use crate::failure::Failure;
use crate::identity::Caller;
use crate::storage::key::Key;
use crate::storage::repository::Repository;
use crate::storage::scan::Listed;
use crate::storage::secrets::Place;

/// Lists the ARNs of resources in an account and Region. It starts after the cursor, and returns at
/// most the given number.
pub type List = fn(&Repository, &Place, Option<&Cursor>, usize) -> Result<Listed<String>, Failure>;

/// The declaration of one service.
#[derive(Clone, Copy)]
pub struct Needs {
    /// The service's actions that can lead to a call of KMS with the caller's permissions.
    pub actions: &'static [&'static str],
    /// The KMS actions that `actions` lead to, or `None` if another process chooses them.
    pub kms_actions: Option<&'static [&'static str]>,
    /// Returns the call of KMS that an action makes on the resource with an ARN.
    pub key_need: fn(&Repository, arn: &str, action: &str) -> Result<Option<KeyNeed>, Failure>,
    /// Returns the resources that give access to the same keys or values as the one with an ARN.
    pub relatives: fn(&Repository, arn: &str) -> Result<Vec<Relative>, Failure>,
    /// Lists the resources that an account manages in a Region.
    pub list: List,
    /// The tables with the policies and properties that decide on access to its resources.
    pub tables: &'static [AccessTable],
    /// The action that lists the service's resources. It is set only if they have resource
    /// policies, which can let a principal call `actions` without an identity-based policy.
    pub lists_policies: Option<&'static str>,
    /// The actions that read the settings, such as the policy or tags, that govern access to one of
    /// the service's resources.
    pub reads: &'static [&'static str],
    /// The lowercase prefixes of the condition keys whose values come from the resource. Each is
    /// paired with the action in `reads` that reveals its value, or with an empty string if no
    /// further permission is needed to know the value.
    pub fixed_keys: &'static [(&'static str, &'static str)],
    /// The KMS permissions that the service's calls need but that leave no audit record, because
    /// the permission is only checked, or because a cache answers in place of KMS.
    pub unrecorded: &'static [Unrecorded],
    /// How long the service may cache the result of a KMS call, and use it for later requests.
    pub cache_time: Duration,
}

/// A call of KMS that a service makes with its caller's permissions.
pub struct KeyNeed {
    /// The action, such as `kms:Decrypt`.
    pub action: &'static str,
    /// The ARNs of the keys that protect each version of the resource, beginning with the current
    /// version. Versions with the same keys are listed once. Any one key of a version suffices, and
    /// a version with an empty list needs no key.
    pub versions: Vec<Vec<String>>,
    /// The encryption context for the current version.
    pub context: Vec<(&'static str, String)>,
    /// The name of the encryption context entry whose value differs between versions.
    pub varying: Option<&'static str>,
    /// Whether the caller can get the ciphertext instead, and call KMS itself.
    pub returns_ciphertext: bool,
    /// Whether the caller can choose another key.
    pub is_key_chosen: bool,
}

/// A resource that gives access to the same keys or values as another.
pub struct Relative {
    /// Its ARN.
    pub arn: String,
    /// Its relation to the other resource.
    pub relation: Relation,
}

/// How two resources are related.
pub enum Relation {
    /// A copy in another Region.
    Replica,
    /// A copy in another account. The account of the original cannot see the copy's permissions.
    ForeignCopy,
    /// An earlier version, with its number, of the transit key that has this alias.
    Version(u32, String),
    /// The latest version of a transit key, which has this alias. On the Vault port, its
    /// permissions also govern the earlier version whose relative it is.
    Governor(String),
}

/// A KMS permission that a call may have needed, although its audit record shows only another
/// action.
pub struct Unrecorded {
    /// The action of the audit record.
    pub recorded: &'static str,
    /// The action of KMS that was checked with it.
    pub checked: &'static str,
    /// Whether `checked` applies to the key that the audit record names. If not, it applies to a
    /// key that the record does not identify.
    pub is_on_same_key: bool,
}

impl Needs {
    /// The declaration of a service that gives its callers no use of a key.
    pub const NONE: Self = Self {
        actions: &[],
        kms_actions: Some(&[]),
        key_need: |_, _, _| Ok(None),
        relatives: |_, _| Ok(Vec::new()),
        list: |_, _, _, _| {
            Ok(Listed {
                records: Vec::new(),
                next: None,
            })
        },
        tables: &[],
        lists_policies: None,
        reads: &[],
        fixed_keys: &[("aws:resourcetag/", "")],
        unrecorded: &[],
        cache_time: Duration::ZERO,
    };
}

impl KeyNeed {
    /// Returns the need for `action` on the keys of `versions`. Versions with the same keys are
    /// listed once.
    pub fn new(
        action: &'static str,
        versions: impl IntoIterator<Item = Vec<String>>,
        context: Vec<(&'static str, String)>,
    ) -> Self {
        let mut distinct = Vec::new();
        for keys in versions {
            if !distinct.contains(&keys) {
                distinct.push(keys);
            }
        }
        Self {
            action,
            versions: distinct,
            context,
            varying: None,
            returns_ciphertext: false,
            is_key_chosen: false,
        }
    }
}

/// Looks up the key that `name`, an ID, alias or ARN, means in this account and Region. Returns
/// `None` if `name` is invalid or there is no such key.
pub fn key_named(
    records: &Repository,
    (account, region): &Place,
    name: &str,
) -> Result<Option<Arc<Key>>, Failure> {
    let owner = Caller::root(*account, String::new(), region);
    let reference = Reference::parse(name, Naming::KeyOrAlias, &owner, region);
    let reference = reference.map_err(Failure::from);
    match reference.and_then(|reference| resolve::key(records, &reference)) {
        Err(Failure::Refused(_)) => Ok(None),
        key => key.map(Some),
    }
}

/// Looks up a key by its ARN, in any account and Region.
pub fn key_with_arn(records: &Repository, arn: &str) -> Result<Option<Arc<Key>>, Failure> {
    let mut parts = arn.split(':').skip(3);
    let region = parts.next().and_then(|region| region.parse().ok());
    let account = parts.next().and_then(|account| account.parse().ok());
    match account.zip(region) {
        Some(place) => key_named(records, &place, arn),
        None => Ok(None),
    }
}
