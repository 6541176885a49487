//! Describes a denial for the administrators of the caller's account.
//!
//! The description is built only for denied calls. It appears only in an encrypted message, in the
//! audit record and through ExplainDenial, so the caller cannot read it from the response.

use strongroom_policy::{Context, Denial, PolicyType, Values, folded};

use super::conditions::RequestContext;
use super::decision::ResourceRef;
use super::{Keys, Requester, TargetCheck, recorded};
use crate::call::NotedDenial;
use crate::identity::Identity;
use crate::storage::key::Key;
use crate::storage::records::{ConditionRecord, DenialRecord, GrantRecord, TagRecord};

/// The condition keys that a denial reports, spelled as in AWS's documentation. Keys whose values
/// need a look-up in the store, such as `kms:ResourceAliases`, are left out.
const REPORTED_KEYS: &[&str] = &[
    "acm-pca:TemplateArn",
    "acm:CertificateAuthority",
    "acm:CertificateKeyPairOrigin",
    "acm:CertificateTransparencyLogging",
    "acm:DomainNames",
    "acm:Export",
    "acm:KeyAlgorithm",
    "acm:ValidationMethod",
    "aws:CalledVia",
    "aws:CurrentTime",
    "aws:FederatedProvider",
    "aws:MultiFactorAuthPresent",
    "aws:PrincipalAccount",
    "aws:PrincipalArn",
    "aws:PrincipalType",
    "aws:RequestedRegion",
    "aws:ResourceAccount",
    "aws:SecureTransport",
    "aws:SourceAccount",
    "aws:SourceArn",
    "aws:SourceIdentity",
    "aws:SourceIp",
    "aws:TagKeys",
    "aws:TokenIssueTime",
    "aws:ViaAWSService",
    "aws:userid",
    "aws:username",
    "iam:PermissionsBoundary",
    "iam:PolicyARN",
    "kms:BypassPolicyLockoutSafetyCheck",
    "kms:CallerAccount",
    "kms:DataKeyPairSpec",
    "kms:EncryptionAlgorithm",
    "kms:EncryptionContextKeys",
    "kms:ExpirationModel",
    "kms:GrantConstraintType",
    "kms:GrantIsForAWSResource",
    "kms:GrantOperations",
    "kms:KeyAgreementAlgorithm",
    "kms:KeyOrigin",
    "kms:KeySpec",
    "kms:KeyUsage",
    "kms:MacAlgorithm",
    "kms:MessageType",
    "kms:MultiRegion",
    "kms:MultiRegionKeyType",
    "kms:PolicyName",
    "kms:PrimaryRegion",
    "kms:ReplicaRegion",
    "kms:RequestAlias",
    "kms:RotationPeriodInDays",
    "kms:ScheduleKeyDeletionPendingWindowInDays",
    "kms:SigningAlgorithm",
    "kms:ValidTo",
    "kms:ViaService",
    "kms:WrappingAlgorithm",
    "kms:WrappingKeySpec",
    "s3:authType",
    "s3:delimiter",
    "s3:prefix",
    "s3:signatureversion",
    "s3:VersionId",
    "s3:x-amz-acl",
    "s3:x-amz-server-side-encryption",
    "s3:x-amz-server-side-encryption-aws-kms-key-id",
    "secretsmanager:BlockPublicPolicy",
    "secretsmanager:ForceDeleteWithoutRecovery",
    "secretsmanager:KmsKeyId",
    "secretsmanager:Name",
    "secretsmanager:RecoveryWindowInDays",
    "secretsmanager:RotationLambdaARN",
    "secretsmanager:SecretId",
    "secretsmanager:SecretPrimaryRegion",
    "secretsmanager:VersionId",
    "secretsmanager:VersionStage",
    "secretsmanager:resource/AllowRotationLambdaArn",
    "sts:ExternalId",
    "sts:RoleSessionName",
    "sts:SourceIdentity",
    "sts:TransitiveTagKeys",
];

impl<'r> TargetCheck<'r, '_> {
    /// Notes why `action` on `resource_ref` is denied.
    pub(super) fn note_denial(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'_>,
        denial: &Denial,
        fill: &dyn Fn(&mut Keys<'r>),
    ) {
        let noted = self.requester.describe(action, resource_ref, denial, fill);
        self.call.note_denial(noted);
    }
}

impl Requester<'_> {
    /// Describes why `action` on `resource_ref` is denied, for the encoded message and the audit record.
    pub fn describe<'i>(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'_>,
        denial: &Denial,
        fill: &dyn Fn(&mut Keys<'i>),
    ) -> NotedDenial {
        let caller = &self.caller;
        let principal_name = match &caller.identity {
            Identity::User(user) => Some(user.record.entity.name.clone()),
            _ => None,
        };
        let context = self.context(action, resource_ref, fill);
        let decision = recorded::decision(self, resource_ref, denial, &context);
        let is_explicit = matches!(denial, Denial::Explicit(_));
        let statement = decision.as_ref().and_then(|it| it.statements.first());
        let message = DenialRecord {
            account: caller.account,
            principal_id: caller.user_id.clone(),
            principal_name,
            principal_arn: caller.arn.clone(),
            action: action.to_owned(),
            resource: resource_ref.arn().unwrap_or("*").to_owned(),
            is_explicit,
            statement: statement
                .filter(|_| is_explicit)
                .and_then(|it| it.text.clone()),
            conditions: conditions(&context),
        };
        NotedDenial { message, decision }
    }

    /// As [`Self::describe`], for the retirement of a grant, which the key policy does not decide.
    pub(super) fn describe_retirement<'g>(
        &self,
        action: &str,
        key: &Key,
        grant: &'g GrantRecord,
        denial: &Denial,
    ) -> NotedDenial {
        let fill = |keys: &mut Keys<'g>| keys.constraints_of(&grant.terms);
        let mut noted = self.describe(action, &ResourceRef::Key(key), denial, &fill);
        if let Some(decision) = &mut noted.decision {
            decision.request = None;
            (decision.statements).retain(|it| it.policy_type != PolicyType::Resource.id());
            if *denial == Denial::Missing(PolicyType::Resource) {
                "the grant does not allow this principal to retire it"
                    .clone_into(&mut decision.reason);
                (decision.missing, decision.policies) = (None, Vec::new());
            }
        }
        noted
    }
}

fn conditions(context: &RequestContext<'_, '_>) -> Vec<ConditionRecord> {
    let mut reported: Vec<ConditionRecord> = REPORTED_KEYS
        .iter()
        .chain(context.core.catalog.condition_keys(context.action))
        .filter_map(|key| condition(context, key))
        .collect();
    let one = |prefix: &str, key: &str, value: &str| ConditionRecord {
        key: format!("{prefix}{key}"),
        values: vec![value.to_owned()],
    };
    let keys = context.keys();
    let pairs = keys.context_pairs().iter();
    reported.extend(pairs.map(|(key, value)| one("kms:EncryptionContext:", key, value)));
    let tags = keys.request_tag_pairs().iter();
    reported.extend(tags.map(|(key, value)| one("aws:RequestTag/", key, value)));
    let of_resource = context.resource_tag_records().iter();
    reported
        .extend(of_resource.map(|TagRecord { key, value }| one("aws:ResourceTag/", key, value)));
    reported
}

pub(super) fn condition(context: &RequestContext<'_, '_>, key: &str) -> Option<ConditionRecord> {
    let values = match context.values(&folded(key)).ok()? {
        Values::Absent => return None,
        values => values.into_texts(),
    };
    Some(ConditionRecord {
        key: key.to_owned(),
        values,
    })
}
