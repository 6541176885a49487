//! Bucket policies and Block Public Access. Principals are bound to their unique IDs when a policy
//! is written, so a principal that is deleted and created again does not regain access.

use strongroom_aws::error::Refusal;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::shapes::{
    DeleteBucketPolicyRequest, DeletePublicAccessBlockRequest, GetBucketPolicyOutput,
    GetBucketPolicyRequest, GetBucketPolicyStatusOutput, GetBucketPolicyStatusRequest,
    GetPublicAccessBlockOutput, GetPublicAccessBlockRequest, IsPublic, PolicyStatus,
    PublicAccessBlockConfiguration, PutBucketPolicyRequest, PutPublicAccessBlockRequest, Setting,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::s3 as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, Unreadable, refuse_with};
use strongroom_core::identity::{Identity, bind_or_name, show};
use strongroom_core::storage::records::PublicAccessRecord;
use strongroom_policy::bucket::{is_public, validate};
use strongroom_policy::{Grammar, Policy, PolicyError};

use super::bucket_operation::{change, refusal, targets};

/// Maximum size of a bucket policy (S3 User Guide, "Bucket policies").
pub(super) const POLICY_BYTES_MAX: usize = 20 * 1024;

/// Only the owner's account can access a bucket's policy, whatever the policy allows (S3 API,
/// PutBucketPolicy). Otherwise an account with `s3:*` could remove the Denies that limit it.
fn require_owner<O: Operation>(request: &Authorized<'_, O>) -> Result<(), Failure> {
    let caller = &request.call().caller;
    let is_anonymous = matches!(caller.identity, Identity::Anonymous);
    if is_anonymous || caller.account != request.bucket()?.record.account {
        return Err(refusal(Code::MethodNotAllowed).into());
    }
    Ok(())
}

/// S3 API, GetBucketPolicy.
pub(crate) struct GetBucketPolicy;

impl Operation for GetBucketPolicy {
    type Input = GetBucketPolicyRequest;
    type Output = GetBucketPolicyOutput;

    fn targets(input: &GetBucketPolicyRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetBucketPolicyOutput, Failure> {
        require_owner(&request)?;
        let record = &request.bucket()?.record;
        let document = record.policy.as_ref();
        let document = document.ok_or_else(|| refusal(Code::NoSuchBucketPolicy))?;
        let policy = Policy::parse_stored(document, Grammar::Key).map_err(|_| Unreadable)?;
        let readable = show(&request.core().records, &policy, record.region.partition())?;
        Ok(GetBucketPolicyOutput {
            policy: Some(compact(&readable.to_pretty()).into()),
        })
    }
}

/// Removes insignificant whitespace from JSON, as S3 does when it returns a policy.
fn compact(json: &str) -> String {
    let (mut is_in_string, mut is_escaped) = (false, false);
    let kept = json.chars().filter(|character| {
        let keep = is_in_string || !character.is_ascii_whitespace();
        if *character == '"' && !is_escaped {
            is_in_string = !is_in_string;
        }
        is_escaped = is_in_string && *character == '\\' && !is_escaped;
        keep
    });
    kept.collect()
}

/// S3 API, PutBucketPolicy.
pub(crate) struct PutBucketPolicy;

impl Operation for PutBucketPolicy {
    type Input = PutBucketPolicyRequest;
    type Output = NoOutput;

    fn targets(input: &PutBucketPolicyRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    fn check(input: &PutBucketPolicyRequest) -> Result<(), Refusal> {
        parse(input).map(drop)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        require_owner(&request)?;
        let (call, bucket) = (request.call(), request.bucket()?);
        let policy = parse(request.input())?;
        validate(&policy, &bucket.arn())
            .map_err(|invalid| refuse_with(Code::MalformedPolicy, invalid.to_string()))?;
        let blocked = bucket.record.public_access;
        if is_public(&policy) && blocked.is_some_and(|blocked| blocked.blocks_policy) {
            let text = text::public_policy_blocked(&call.caller.arn, &bucket.arn());
            return Err(refuse_with(Code::AccessDenied, text));
        }
        let partition = bucket.record.region.partition();
        let bound = bind_or_name(call.core, &policy, partition)?;
        let bound =
            bound.map_err(|_| Refusal::new(Code::MalformedPolicy, text::INVALID_PRINCIPAL))?;
        change(&request, |record| record.policy = Some(bound.to_pretty())).await
    }
}

/// Parses a policy. Fails with MalformedPolicy.
fn parse(input: &PutBucketPolicyRequest) -> Result<Policy, Refusal> {
    let malformed = |text: String| Refusal::new(Code::MalformedPolicy, text);
    let document = input.policy.as_str();
    if document.len() > POLICY_BYTES_MAX {
        return Err(malformed(text::policy_too_long(POLICY_BYTES_MAX)));
    }
    Policy::parse(document, Grammar::Key).map_err(|error| match error {
        PolicyError::Syntax { .. } => refusal(Code::MalformedPolicy),
        PolicyError::Principal { .. } => malformed(text::INVALID_PRINCIPAL.to_owned()),
        other => malformed(other.to_string()),
    })
}

/// S3 API, DeleteBucketPolicy.
pub(crate) struct DeleteBucketPolicy;

impl Operation for DeleteBucketPolicy {
    type Input = DeleteBucketPolicyRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteBucketPolicyRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        require_owner(&request)?;
        change(&request, |record| record.policy = None).await
    }
}

/// S3 API, GetBucketPolicyStatus.
pub(crate) struct GetBucketPolicyStatus;

impl Operation for GetBucketPolicyStatus {
    type Input = GetBucketPolicyStatusRequest;
    type Output = GetBucketPolicyStatusOutput;

    fn targets(input: &GetBucketPolicyStatusRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetBucketPolicyStatusOutput, Failure> {
        let bucket = request.bucket()?;
        if bucket.record.policy.is_none() {
            return Err(refusal(Code::NoSuchBucketPolicy).into());
        }
        Ok(GetBucketPolicyStatusOutput {
            policy_status: Some(PolicyStatus {
                is_public: Some(IsPublic(bucket.is_public && !bucket.is_restricted())),
            }),
        })
    }
}

/// S3 API, GetPublicAccessBlock.
pub(crate) struct GetPublicAccessBlock;

impl Operation for GetPublicAccessBlock {
    type Input = GetPublicAccessBlockRequest;
    type Output = GetPublicAccessBlockOutput;

    fn targets(input: &GetPublicAccessBlockRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetPublicAccessBlockOutput, Failure> {
        let blocked = request.bucket()?.record.public_access;
        let blocked = blocked.ok_or_else(|| refusal(Code::NoSuchPublicAccessBlockConfiguration))?;
        Ok(GetPublicAccessBlockOutput {
            public_access_block_configuration: Some(PublicAccessBlockConfiguration {
                block_public_acls: Some(Setting(blocked.blocks_acls)),
                ignore_public_acls: Some(Setting(blocked.ignores_acls)),
                block_public_policy: Some(Setting(blocked.blocks_policy)),
                restrict_public_buckets: Some(Setting(blocked.restricts_bucket)),
            }),
        })
    }
}

/// S3 API, PutPublicAccessBlock. Omitted settings are false.
pub(crate) struct PutPublicAccessBlock;

impl Operation for PutPublicAccessBlock {
    type Input = PutPublicAccessBlockRequest;
    type Output = NoOutput;

    fn targets(input: &PutPublicAccessBlockRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let blocked = &request.input().public_access_block_configuration;
        let is_set = |setting: Option<Setting>| setting == Some(Setting(true));
        let blocked = PublicAccessRecord {
            blocks_acls: is_set(blocked.block_public_acls),
            ignores_acls: is_set(blocked.ignore_public_acls),
            blocks_policy: is_set(blocked.block_public_policy),
            restricts_bucket: is_set(blocked.restrict_public_buckets),
        };
        change(&request, |record| record.public_access = Some(blocked)).await
    }
}

/// S3 API, DeletePublicAccessBlock.
pub(crate) struct DeletePublicAccessBlock;

impl Operation for DeletePublicAccessBlock {
    type Input = DeletePublicAccessBlockRequest;
    type Output = NoOutput;

    fn targets(input: &DeletePublicAccessBlockRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        change(&request, |record| record.public_access = None).await
    }
}
