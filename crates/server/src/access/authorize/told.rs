//! What the administrators of an account may learn of a denial. It is noted only of calls that are denied, and leaves only as a
//! sealed message: the caller learns nothing of it.

use strongroom_policy::{At, Context, Denial, PolicyType, Values, folded, statement_places};

use super::conditions::RequestContext;
use super::decision::Thing;
use super::{Asking, Keys, Requester, roles};
use crate::identity::{Identity, documents_of};
use crate::storage::records::{ConditionRecord, DenialRecord, TagRecord};

/// The condition keys that are told, as AWS's documentation writes them: all that need no look-up.
const TOLD: &[&str] = &[
    "acm-pca:TemplateArn",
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

impl<'r> Asking<'r, '_> {
    /// Notes why `action` on `thing` is denied.
    pub(super) fn note_denial(
        &self,
        action: &str,
        thing: &Thing<'_>,
        denial: &Denial,
        fill: &dyn Fn(&mut Keys<'r>),
    ) {
        let caller = &self.requester.caller;
        let principal_name = match &caller.identity {
            Identity::User(user) => Some(user.record.entity.name.clone()),
            _ => None,
        };
        let (is_explicit, statement) = match denial {
            Denial::Explicit(at) => (true, statement(self.requester, thing, at)),
            Denial::Missing(_) | Denial::Undetermined => (false, None),
        };
        self.call.note_denial(DenialRecord {
            account: caller.account,
            principal_id: caller.user_id.clone(),
            principal_name,
            principal_arn: caller.arn.clone(),
            action: action.to_owned(),
            resource: thing.arn().unwrap_or("*").to_owned(),
            is_explicit,
            statement,
            conditions: conditions(&self.requester.context(action, thing, fill)),
        });
    }
}

/// The text of the statement that denies; `None` where it is nobody's document, or was changed since.
fn statement(requester: &Requester<'_>, thing: &Thing<'_>, at: &At) -> Option<String> {
    let document = document(requester, thing, at)?;
    let places = statement_places(&document).ok()?;
    let text = document.get(places.get(at.statement)?.text.clone())?;
    Some(text.to_owned())
}

fn document(requester: &Requester<'_>, thing: &Thing<'_>, at: &At) -> Option<String> {
    let (records, caller) = (&requester.kms.records, &requester.caller);
    let own = || documents_of(records, caller).ok();
    match (at.policy_type, thing) {
        (PolicyType::Guardrail, _) => records.account(&caller.account).ok()??.record.guardrail,
        (PolicyType::Resource, Thing::Key(key)) => {
            Some(records.policy(&key.name).ok()??.record.document)
        }
        (PolicyType::Resource, Thing::Guarded(arn, ..)) => {
            let (_, name) = roles::named(arn)?;
            Some(records.role(&name).ok()??.record.trust.clone())
        }
        (PolicyType::Resource, Thing::InBucket(_, bucket)) => bucket.record.policy.clone(),
        (PolicyType::Resource, _) => None,
        (PolicyType::Identity, _) => {
            let mut all = own()?.identity.into_iter();
            all.nth(at.policy).map(|document| document.text)
        }
        (PolicyType::Boundary, _) => own()?.boundary.map(|document| document.text),
        (PolicyType::Session, _) => {
            let mut all = own()?.session?.into_iter();
            all.nth(at.policy).map(|document| document.text)
        }
    }
}

fn conditions(context: &RequestContext<'_, '_>) -> Vec<ConditionRecord> {
    let mut told: Vec<ConditionRecord> = TOLD
        .iter()
        .filter_map(|key| condition(context, key))
        .collect();
    let one = |prefix: &str, key: &str, value: &str| ConditionRecord {
        key: format!("{prefix}{key}"),
        values: vec![value.to_owned()],
    };
    let keys = context.keys();
    let pairs = keys.context_pairs().iter();
    told.extend(pairs.map(|(key, value)| one("kms:EncryptionContext:", key, value)));
    let tags = keys.request_tag_pairs().iter();
    told.extend(tags.map(|(key, value)| one("aws:RequestTag/", key, value)));
    let of_resource = context.resource_tag_records().iter();
    told.extend(of_resource.map(|TagRecord { key, value }| one("aws:ResourceTag/", key, value)));
    told
}

fn condition(context: &RequestContext<'_, '_>, key: &str) -> Option<ConditionRecord> {
    let values = match context.values(&folded(key)).ok()? {
        Values::Absent => return None,
        Values::One(value) => vec![value.into_owned()],
        Values::Many(values) => values.into_iter().map(|value| value.into_owned()).collect(),
    };
    Some(ConditionRecord {
        key: key.to_owned(),
        values,
    })
}
