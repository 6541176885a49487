//! The name and ARN of a secret, and the attributes that the core reads. Its record belongs to
//! Secrets Manager.

use std::any::Any;

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_policy::CompiledPolicy;

use super::records::{Millis, TagRecord, text};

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

    /// Parses an ARN without the random suffix: its whole last part is taken as the name.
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

/// The attributes of a secret that the core needs for authorization, and for a standby's reports of
/// last uses.
pub trait SecretAttributes: Any + Send + Sync {
    fn arn(&self) -> &str;

    /// Returns the owner.
    fn account(&self) -> AccountId;

    fn tags(&self) -> &[TagRecord];

    /// Returns the resource policy.
    fn policy(&self) -> Option<&CompiledPolicy>;

    /// Returns the stored text of the resource policy.
    fn policy_document(&self) -> Option<&str>;

    /// Returns the ARNs of the secrets that this secret was once a replica of, and inherited its
    /// resource policy from. A Deny that names one of them still applies.
    fn former_primaries(&self) -> &[String];

    /// Returns the ARN of the primary, if this secret is a replica.
    fn primary_arn(&self) -> Option<&str>;

    /// Returns the Region of the primary secret, if the primary and a replica are in different
    /// Regions and this secret is one of the two.
    fn primary_region(&self) -> Option<Region>;

    /// Returns the ARN of the rotation function.
    fn rotation_function(&self) -> Option<&str>;

    /// Returns the id of the version that has `label`, which defaults to AWSCURRENT.
    fn version_id(&self, label: Option<&str>) -> Option<&str>;

    /// Returns the stored day on which the version `version_id` was last read. If there is no such
    /// version, returns the day on which the secret was last read.
    fn last_read(&self, version_id: &str) -> Option<Millis>;
}

/// Returns the ARN of the KMS key or alias `key_id` in the account and Region of a secret. Without
/// this, KMS would look up a bare id or alias in the caller's account, which may not be the
/// secret's account.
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
