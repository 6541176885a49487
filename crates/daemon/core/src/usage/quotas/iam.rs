//! The IAM quotas that AWS raises on request (IAM User Guide, "IAM and AWS STS quotas"). AWS's
//! defaults apply even without configuration, because these quotas bound how much IAM reads for one
//! call. Limits that AWS never raises are defined where they are checked.

use std::collections::BTreeMap;
use std::sync::Arc;

use strongroom_aws::iam::SummaryKeyType as Key;

use super::Quotas;

struct Quota {
    /// Its name in the configuration.
    written: &'static str,
    /// Its name in AWS's messages.
    name: &'static str,
    /// Its key in GetAccountSummary, if it appears there.
    shown: Option<Key>,
    /// AWS's default value.
    default: usize,
    /// The highest value that can be configured.
    max: usize,
}

macro_rules! quotas {
    ($($written:literal $name:literal $shown:expr, $default:literal $max:literal;)*) => {
        &[$(Quota {
            written: $written,
            name: $name,
            shown: $shown,
            default: $default,
            max: $max,
        }),*]
    };
}

/// All adjustable quotas. The quota of users is adjustable only in Strongroom: AWS never raises it.
const ALL: &[Quota] = quotas! {
    "users" "UsersPerAccount" Some(Key::UsersQuota), 5_000 10_000;
    "groups" "GroupsPerAccount" Some(Key::GroupsQuota), 300 500;
    "roles" "RolesPerAccount" Some(Key::RolesQuota), 1_000 10_000;
    "policies" "PoliciesPerAccount" Some(Key::PoliciesQuota), 1_500 10_000;
    "instance_profiles" "InstanceProfilesPerAccount" Some(Key::InstanceProfilesQuota), 1_000 10_000;
    "oidc_providers" "OpenIdConnectProvidersPerAccount" None, 100 700;
    "policies_per_user" "PoliciesPerUser" Some(Key::AttachedPoliciesPerUserQuota), 10 20;
    "policies_per_group" "PoliciesPerGroup" Some(Key::AttachedPoliciesPerGroupQuota), 10 10;
    "policies_per_role" "PoliciesPerRole" Some(Key::AttachedPoliciesPerRoleQuota), 10 25;
    "trust_policy_characters" "ACLSizePerRole" Some(Key::AssumeRolePolicySizeQuota), 2_048 8_192;
};

impl Quota {
    fn under(&self, quotas: Option<&Quotas>) -> usize {
        let given = quotas.and_then(|quotas| quotas.iam.0.get(self.written));
        given.copied().unwrap_or(self.default)
    }
}

/// Returns the value of the quota that AWS's messages call `name`, or 0 if there is no such quota.
pub fn limit(quotas: Option<Arc<Quotas>>, name: &str) -> usize {
    let quota = ALL.iter().find(|quota| quota.name == name);
    quota.map_or(0, |quota| quota.under(quotas.as_deref()))
}

/// Returns the quotas as GetAccountSummary shows them.
pub fn summary(quotas: Option<Arc<Quotas>>) -> Vec<(Key, usize)> {
    let shown = ALL
        .iter()
        .filter_map(|quota| Some((quota.shown?, quota.under(quotas.as_deref()))));
    shown.collect()
}

/// The configured values, by their names in the configuration.
pub(super) struct Configured(BTreeMap<&'static str, usize>);

impl Configured {
    /// Fails if a name is unknown or a value exceeds its maximum.
    pub(super) fn new(written: &BTreeMap<String, usize>) -> Result<Self, String> {
        let given = written.iter().map(|(name, given)| {
            let known = ALL.iter().find(|quota| quota.written == name);
            let known = known.ok_or_else(|| format!("there is no IAM quota {name}"))?;
            match *given <= known.max {
                true => Ok((known.written, *given)),
                false => Err(format!("the quota {name} must be at most {}", known.max)),
            }
        });
        Ok(Self(given.collect::<Result<_, _>>()?))
    }
}
