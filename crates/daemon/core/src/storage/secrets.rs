//! The in-memory form of a secret, its name and ARN, and accessors for its record. Values stay
//! encrypted here.

use std::sync::{Arc, OnceLock};

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_policy::{CompiledPolicy, Grammar};
use strongroom_store::Table;

use super::entities::compile;
use super::propagation::Propagation;
use super::records::secrets::{SecretRecord, SecretValueRecord, VersionRecord};
use super::records::{Millis, Stored, text};
use crate::failure::Unreadable;

/// The label of the version that readers get by default.
pub const CURRENT: &str = "AWSCURRENT";
/// The label of the version that a rotation prepares.
pub const PENDING: &str = "AWSPENDING";
/// The label of the version that was current before.
pub const PREVIOUS: &str = "AWSPREVIOUS";
/// The alias of the AWS managed key.
pub const DEFAULT_KEY: &str = "alias/aws/secretsmanager";
/// The number of random characters that end an ARN.
pub const SUFFIX_LENGTH: usize = 6;

/// An account and a Region.
pub type Place = (AccountId, Region);

/// The account, Region and name that identify a secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct SecretName {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[n(2)]
    pub name: String,
}

impl SecretName {
    /// Returns the name of a secret in `place`.
    pub fn at((account, region): &Place, name: &str) -> Self {
        Self {
            account: *account,
            region: region.clone(),
            name: name.to_owned(),
        }
    }

    /// Parses an ARN, and takes all of its last part as the name.
    pub fn of_partial_arn(arn: &str) -> Option<Self> {
        let mut parts = arn.strip_prefix("arn:")?.splitn(6, ':');
        let (partition, service) = (parts.next()?, parts.next()?);
        let region: Region = parts.next()?.parse().ok()?;
        let account = parts.next()?.parse().ok()?;
        let (kind, name) = (parts.next()?, parts.next()?.to_owned());
        ((partition, service, kind) == (region.partition(), "secretsmanager", "secret")).then_some(
            Self {
                account,
                region,
                name,
            },
        )
    }

    /// Parses an ARN that ends with a suffix.
    pub fn of_arn(arn: &str) -> Option<Self> {
        let (partial, suffix) = arn.rsplit_once('-')?;
        Self::of_partial_arn(partial).filter(|_| suffix.len() == SUFFIX_LENGTH)
    }

    /// Returns the ARN with this suffix.
    pub fn arn(&self, suffix: &str) -> String {
        let Self {
            account,
            region,
            name,
        } = self;
        let partition = region.partition();
        format!("arn:{partition}:secretsmanager:{region}:{account}:secret:{name}-{suffix}")
    }

    /// Returns the account and the Region.
    pub fn place(&self) -> Place {
        (self.account, self.region.clone())
    }
}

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

/// Returns the ARN that `key_id` means in the account and Region of a secret. A caller of another
/// account would otherwise select a key of its own.
pub fn qualified_key_id(account: AccountId, region: &Region, key_id: &str) -> String {
    if key_id.starts_with("arn:") {
        return key_id.to_owned();
    }
    let kind = if key_id.starts_with("alias/") {
        ""
    } else {
        "key/"
    };
    let partition = region.partition();
    format!("arn:{partition}:kms:{region}:{account}:{kind}{key_id}")
}
