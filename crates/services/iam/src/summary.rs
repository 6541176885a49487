//! GetAccountSummary: how much of everything an account has, and may have.

use std::ops::ControlFlow;

use strongroom_aws::iam::{
    GetAccountSummaryResponse, SummaryKeyType, SummaryMapType, SummaryValueType,
};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::oidc::providers_of;
use strongroom_core::storage::records::{
    GroupRecord, InstanceProfileRecord, ManagedPolicyRecord, RoleRecord, UserRecord,
};
use strongroom_core::storage::scan;
use strongroom_core::usage::quotas;

use super::access_keys::{self, keys_of_root};
use super::attachments::ATTACHED_MAX;
use super::credentials::{CERTIFICATES_MAX, root_has_certificates};
use super::groups::GROUPS_PER_USER_MAX;
use super::subjects::{Holder, Subject};
use super::{managed_policies, pages, roles};

/// IAM API, SetSecurityTokenServicePreferences: tokens that are good in all Regions.
const TOKEN_VERSION: usize = 2;

/// IAM API, GetAccountSummary.
pub(crate) struct GetAccountSummary;

impl Operation for GetAccountSummary {
    type Input = NoOutput;
    type Output = GetAccountSummaryResponse;

    fn targets(_: &NoOutput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetAccountSummaryResponse, Failure> {
        let call = request.call();
        let (counts, others) = (counts(call).await?, belongings(call).await?);
        let raised = quotas::iam::summary(call.core.quotas());
        let all = counts
            .iter()
            .chain(&others)
            .chain(QUOTAS)
            .chain(&raised)
            .chain(NEVER);
        let entry = |(key, value): &(SummaryKeyType, usize)| {
            (
                *key,
                SummaryValueType(i32::try_from(*value).unwrap_or(i32::MAX)),
            )
        };
        Ok(GetAccountSummaryResponse {
            summary_map: Some(SummaryMapType(all.map(entry).collect())),
        })
    }
}

async fn counts(call: &Call<'_>) -> Result<[(SummaryKeyType, usize); 6], Failure> {
    let (mut policies, mut versions) = (0, 0);
    let count = |policy: ManagedPolicyRecord| {
        policies += 1;
        versions += policy.versions.len();
        ControlFlow::Continue(())
    };
    pages::each(call, None, count).await?;
    Ok([
        (
            SummaryKeyType::Users,
            pages::count::<UserRecord>(call, usize::MAX).await?,
        ),
        (
            SummaryKeyType::Groups,
            pages::count::<GroupRecord>(call, usize::MAX).await?,
        ),
        (
            SummaryKeyType::Roles,
            pages::count::<RoleRecord>(call, usize::MAX).await?,
        ),
        (SummaryKeyType::Policies, policies),
        (SummaryKeyType::PolicyVersionsInUse, versions),
        (
            SummaryKeyType::AccountAccessKeysPresent,
            usize::from(!keys_of_root(call).await?.is_empty()),
        ),
    ])
}

async fn belongings(call: &Call<'_>) -> Result<[(SummaryKeyType, usize); 6], Failure> {
    let (records, account) = (&call.core.records, &call.caller.account);
    let devices = scan::all(|after, limit| records.list_mfa_devices(account, after, limit)).await?;
    let providers = providers_of(records, account).await?;
    let in_use = devices.iter().filter(|device| device.holder.is_some());
    let profiles = pages::count::<InstanceProfileRecord>(call, usize::MAX).await?;
    let most_profiles =
        quotas::iam::limit(call.core.quotas(), InstanceProfileRecord::PER_ACCOUNT_QUOTA);
    Ok([
        (SummaryKeyType::InstanceProfiles, profiles),
        (SummaryKeyType::InstanceProfilesQuota, most_profiles),
        (SummaryKeyType::MfaDevicesInUse, in_use.count()),
        (SummaryKeyType::MfaDevices, devices.len()),
        (SummaryKeyType::Providers, providers.len()),
        (
            SummaryKeyType::AccountSigningCertificatesPresent,
            usize::from(root_has_certificates(call)?),
        ),
    ])
}

/// What an account may have.
const QUOTAS: &[(SummaryKeyType, usize)] = &[
    (SummaryKeyType::UsersQuota, UserRecord::PER_ACCOUNT_MAX),
    (SummaryKeyType::GroupsQuota, GroupRecord::PER_ACCOUNT_MAX),
    (SummaryKeyType::RolesQuota, RoleRecord::PER_ACCOUNT_MAX),
    (
        SummaryKeyType::PoliciesQuota,
        ManagedPolicyRecord::PER_ACCOUNT_MAX,
    ),
    (
        SummaryKeyType::UserPolicySizeQuota,
        UserRecord::INLINE_CHARACTERS_MAX,
    ),
    (
        SummaryKeyType::GroupPolicySizeQuota,
        GroupRecord::INLINE_CHARACTERS_MAX,
    ),
    (
        SummaryKeyType::RolePolicySizeQuota,
        RoleRecord::INLINE_CHARACTERS_MAX,
    ),
    (
        SummaryKeyType::PolicySizeQuota,
        managed_policies::CHARACTERS_MAX,
    ),
    (
        SummaryKeyType::AssumeRolePolicySizeQuota,
        roles::TRUST_CHARACTERS_MAX,
    ),
    (SummaryKeyType::GroupsPerUserQuota, GROUPS_PER_USER_MAX),
    (
        SummaryKeyType::AccessKeysPerUserQuota,
        access_keys::ACCESS_KEYS_MAX,
    ),
    (
        SummaryKeyType::SigningCertificatesPerUserQuota,
        CERTIFICATES_MAX,
    ),
    (SummaryKeyType::AttachedPoliciesPerUserQuota, ATTACHED_MAX),
    (SummaryKeyType::AttachedPoliciesPerGroupQuota, ATTACHED_MAX),
    (SummaryKeyType::AttachedPoliciesPerRoleQuota, ATTACHED_MAX),
    (
        SummaryKeyType::VersionsPerPolicyQuota,
        managed_policies::VERSIONS_MAX,
    ),
    (
        SummaryKeyType::PolicyVersionsInUseQuota,
        ManagedPolicyRecord::PER_ACCOUNT_MAX * managed_policies::VERSIONS_MAX,
    ),
    (SummaryKeyType::GlobalEndpointTokenVersion, TOKEN_VERSION),
];

/// What no account has here, and so none may have.
const NEVER: &[(SummaryKeyType, usize)] = &[
    (SummaryKeyType::ServerCertificates, 0),
    (SummaryKeyType::ServerCertificatesQuota, 0),
    (SummaryKeyType::AccountMfaEnabled, 0),
    (SummaryKeyType::AccountPasswordPresent, 0),
];
