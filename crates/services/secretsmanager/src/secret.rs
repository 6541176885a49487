//! The in-memory form of a secret, and accessors for its record. Values stay encrypted here.

use std::any::Any;
use std::sync::{Arc, OnceLock};

use strongroom_base::id::{AccountId, Region};
use strongroom_core::failure::{Cause, Failure, Unreadable};
use strongroom_core::storage::entities::compile;
use strongroom_core::storage::propagation::Propagation;
use strongroom_core::storage::records::{Millis, Stored, TagRecord};
use strongroom_core::storage::secrets::{SecretAttributes, SecretName};
use strongroom_policy::{CompiledPolicy, Grammar};
use strongroom_store::Table;

use super::records::secrets::{SecretRecord, SecretValueRecord, VersionRecord};

/// The label of the version that readers get by default.
pub const CURRENT: &str = "AWSCURRENT";
/// The label of the version that a rotation prepares.
pub const PENDING: &str = "AWSPENDING";
/// The label of the version that was current before.
pub const PREVIOUS: &str = "AWSPREVIOUS";

/// A secret.
pub struct Secret {
    /// The version of the record, which a commit must expect.
    pub version: u64,
    pub record: SecretRecord,
    /// Whether every node has this version.
    pub propagation: Propagation,
    pub arn: String,
    pub policy: Option<Box<CompiledPolicy>>,
    /// The encrypted value of the current version, once it was read and if it is small.
    pub current: OnceLock<Arc<SecretValueRecord>>,
}

impl Secret {
    /// Builds a secret from its record, and compiles its policy.
    pub fn load(Stored { version, record }: Stored<SecretRecord>) -> Result<Self, Unreadable> {
        let policy = record.policy.as_deref();
        let policy = policy.map(|document| compile(document, Grammar::Key).map(Box::new));
        Ok(Self {
            version,
            arn: record.arn(),
            policy: policy.transpose()?,
            record,
            propagation: Propagation::new(Table::Secrets),
            current: OnceLock::new(),
        })
    }

    /// Returns the typed form of a secret that the core has looked up.
    pub(crate) fn downcast(secret: Arc<dyn SecretAttributes>) -> Result<Arc<Self>, Failure> {
        let erased: Arc<dyn Any + Send + Sync> = secret;
        erased
            .downcast::<Self>()
            .map_err(|_| Cause::Invariant("a secret has another type").into())
    }
}

impl SecretAttributes for Secret {
    fn arn(&self) -> &str {
        &self.arn
    }

    fn account(&self) -> AccountId {
        self.record.account
    }

    fn tags(&self) -> &[TagRecord] {
        &self.record.tags
    }

    fn policy(&self) -> Option<&CompiledPolicy> {
        self.policy.as_deref()
    }

    fn policy_document(&self) -> Option<&str> {
        self.record.policy.as_deref()
    }

    fn former_primaries(&self) -> &[String] {
        self.record.policy_origins.as_deref().unwrap_or_default()
    }

    fn primary_arn(&self) -> Option<&str> {
        Some(self.record.primary.as_ref()?.arn.as_str())
    }

    fn primary_region(&self) -> Option<Region> {
        self.record.primary_region()
    }

    fn rotation_function(&self) -> Option<&str> {
        self.record.rotation_function()
    }

    fn version_id(&self, label: Option<&str>) -> Option<&str> {
        self.record.labelled(label.unwrap_or(CURRENT))
    }

    fn last_read(&self, version_id: &str) -> Option<Millis> {
        let version = self.record.version(version_id);
        version.map_or(self.record.accessed, |version| version.accessed)
    }
}

impl SecretRecord {
    /// Returns a secret that has nothing but its name.
    pub fn new(name: SecretName, suffix: String, created: Millis) -> Self {
        Self {
            account: name.account,
            region: name.region,
            name: name.name,
            suffix,
            created,
            changed: created,
            accessed: None,
            description: None,
            kms_key_id: None,
            tags: Vec::new(),
            policy: None,
            versions: Vec::new(),
            labels: Vec::new(),
            last_number: 0,
            deletion: None,
            rotation: None,
            replicas: Vec::new(),
            primary: None,
            policy_origins: None,
            custom_metadata: None,
            retention: None,
        }
    }

    /// Returns the account, Region and name of the secret.
    pub fn full_name(&self) -> SecretName {
        SecretName {
            account: self.account,
            region: self.region.clone(),
            name: self.name.clone(),
        }
    }

    /// Returns the ARN.
    pub fn arn(&self) -> String {
        self.full_name().arn(&self.suffix)
    }

    /// Returns the version with this id.
    pub fn version(&self, id: &str) -> Option<&VersionRecord> {
        self.versions.iter().rfind(|version| version.id == id)
    }

    /// Returns the id of the version that has `label`.
    pub fn labelled(&self, label: &str) -> Option<&str> {
        let found = self.labels.iter().find(|known| known.label == label);
        found.map(|known| known.version_id.as_str())
    }

    /// Returns the labels of a version.
    pub fn labels_of<'s>(&'s self, id: &'s str) -> impl Iterator<Item = &'s str> {
        let own = self
            .labels
            .iter()
            .filter(move |known| known.version_id == id);
        own.map(|known| known.label.as_str())
    }

    /// Returns the ARN of the rotation function.
    pub fn rotation_function(&self) -> Option<&str> {
        self.rotation.as_ref()?.function.as_deref()
    }

    /// Returns the Region of the primary, if this secret has or is a replica in another Region.
    pub fn primary_region(&self) -> Option<Region> {
        if let Some(primary) = &self.primary {
            let region = SecretName::of_arn(&primary.arn)?.region;
            return (region != self.region).then_some(region);
        }
        let mut replicas = self
            .replicas
            .iter()
            .filter_map(|one| SecretName::of_arn(&one.arn));
        (replicas.any(|replica| replica.region != self.region)).then(|| self.region.clone())
    }
}
