//! A bucket's default encryption: GetBucketEncryption, PutBucketEncryption and
//! DeleteBucketEncryption. The KMS key is not validated here; an unusable key fails on the first
//! write.

use strongroom_aws::error::Refusal;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::shapes::{
    BlockedEncryptionTypes, BucketKeyEnabled, DeleteBucketEncryptionRequest, EncryptionType,
    EncryptionTypeList, GetBucketEncryptionOutput, GetBucketEncryptionRequest,
    PutBucketEncryptionRequest, SSEKMSKeyId, ServerSideEncryption, ServerSideEncryptionByDefault,
    ServerSideEncryptionConfiguration, ServerSideEncryptionRule, ServerSideEncryptionRules,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::s3 as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{EncryptionKeys, EncryptionRuleRecord};
use strongroom_core::unsealed::Core;

use super::bucket_operation::{change, refusal, targets};

/// Returns the rule of a new bucket. AWS has blocked SSE-C by default since April 2026, but a
/// development server allows it because older tutorials rely on it.
pub(super) fn default_rule(core: &Core) -> EncryptionRuleRecord {
    EncryptionRuleRecord {
        keys: EncryptionKeys::Owned,
        kms_key: None,
        uses_bucket_key: false,
        blocks_customer_keys: core.settings.development.is_none(),
    }
}

/// S3 API, GetBucketEncryption.
pub(crate) struct GetBucketEncryption;

impl Operation for GetBucketEncryption {
    type Input = GetBucketEncryptionRequest;
    type Output = GetBucketEncryptionOutput;

    fn targets(input: &GetBucketEncryptionRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetBucketEncryptionOutput, Failure> {
        let rule = to_api(&request.bucket()?.record.encryption);
        Ok(GetBucketEncryptionOutput {
            server_side_encryption_configuration: Some(ServerSideEncryptionConfiguration {
                rules: ServerSideEncryptionRules(vec![rule]),
            }),
        })
    }
}

fn to_api(rule: &EncryptionRuleRecord) -> ServerSideEncryptionRule {
    let blocked = match rule.blocks_customer_keys {
        true => EncryptionType::SseC,
        false => EncryptionType::None,
    };
    ServerSideEncryptionRule {
        apply_server_side_encryption_by_default: Some(ServerSideEncryptionByDefault {
            sse_algorithm: match rule.keys {
                EncryptionKeys::Owned => ServerSideEncryption::Aes256,
                EncryptionKeys::Kms => ServerSideEncryption::Kms,
            },
            kms_master_key_id: rule.kms_key.as_deref().map(SSEKMSKeyId::from),
        }),
        bucket_key_enabled: Some(BucketKeyEnabled(rule.uses_bucket_key)),
        blocked_encryption_types: Some(BlockedEncryptionTypes {
            encryption_type: Some(EncryptionTypeList(vec![blocked])),
        }),
    }
}

/// S3 API, PutBucketEncryption.
pub(crate) struct PutBucketEncryption;

impl Operation for PutBucketEncryption {
    type Input = PutBucketEncryptionRequest;
    type Output = NoOutput;

    fn targets(input: &PutBucketEncryptionRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    fn check(input: &PutBucketEncryptionRequest) -> Result<(), Refusal> {
        let rule = only_rule(input)?;
        let Some(keys) = &rule.apply_server_side_encryption_by_default else {
            return Ok(());
        };
        match (keys.sse_algorithm, &keys.kms_master_key_id) {
            (ServerSideEncryption::Fsx | ServerSideEncryption::Backup, _) => Err(Refusal::new(
                Code::NotImplemented,
                text::ENCRYPTION_OF_OTHER_SERVICE,
            )),
            (ServerSideEncryption::KmsDsse, _) => Err(Refusal::new(
                Code::NotImplemented,
                text::DSSE_NOT_IMPLEMENTED,
            )),
            (ServerSideEncryption::Aes256, Some(_)) => {
                Err(Refusal::new(Code::InvalidArgument, text::KEY_WITHOUT_KMS))
            }
            (ServerSideEncryption::Aes256 | ServerSideEncryption::Kms, _) => Ok(()),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let rule = only_rule(request.input())?;
        change(&request, |record| apply(rule, &mut record.encryption)).await
    }
}

/// The model has a list of rules, but S3 accepts exactly one.
fn only_rule(input: &PutBucketEncryptionRequest) -> Result<&ServerSideEncryptionRule, Refusal> {
    match input
        .server_side_encryption_configuration
        .rules
        .0
        .as_slice()
    {
        [rule] => Ok(rule),
        _ => Err(refusal(Code::MalformedXml)),
    }
}

/// A rule that omits the blocked encryption types leaves them unchanged.
fn apply(rule: &ServerSideEncryptionRule, record: &mut EncryptionRuleRecord) {
    if let Some(keys) = &rule.apply_server_side_encryption_by_default {
        let is_kms = keys.sse_algorithm == ServerSideEncryption::Kms;
        record.keys = match is_kms {
            true => EncryptionKeys::Kms,
            false => EncryptionKeys::Owned,
        };
        let key = keys.kms_master_key_id.as_ref();
        record.kms_key = key.map(|key| key.as_str().to_owned());
    }
    record.uses_bucket_key = rule.bucket_key_enabled == Some(BucketKeyEnabled(true));
    let blocked = rule.blocked_encryption_types.as_ref();
    if let Some(types) = blocked.and_then(|blocked| blocked.encryption_type.as_ref()) {
        record.blocks_customer_keys = types.0.contains(&EncryptionType::SseC);
    }
}

/// S3 API, DeleteBucketEncryption. It resets the default to SSE-S3.
pub(crate) struct DeleteBucketEncryption;

impl Operation for DeleteBucketEncryption {
    type Input = DeleteBucketEncryptionRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteBucketEncryptionRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        change(&request, |record| {
            record.encryption = EncryptionRuleRecord {
                keys: EncryptionKeys::Owned,
                kms_key: None,
                uses_bucket_key: false,
                ..record.encryption
            };
        })
        .await
    }
}
