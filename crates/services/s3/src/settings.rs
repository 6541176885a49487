//! Bucket settings: ABAC, versioning, object ownership, the fixed ACL and request payment.

use strongroom_aws::error::Refusal;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::shapes::{
    AbacStatus, BucketAbacStatus, BucketVersioningStatus, DeleteBucketOwnershipControlsRequest,
    GetBucketAbacOutput, GetBucketAbacRequest, GetBucketAclOutput, GetBucketAclRequest,
    GetBucketOwnershipControlsOutput, GetBucketOwnershipControlsRequest,
    GetBucketRequestPaymentOutput, GetBucketRequestPaymentRequest, GetBucketVersioningOutput,
    GetBucketVersioningRequest, Grant, Grantee, Grants, MFADelete, ObjectOwnership,
    OwnershipControls, OwnershipControlsRule, OwnershipControlsRules, Payer, Permission,
    PutBucketAbacRequest, PutBucketAclRequest, PutBucketOwnershipControlsRequest,
    PutBucketVersioningRequest, Type,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::s3 as text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{OwnershipRecord, VersioningRecord};

use super::bucket_operation::{change, owner, refusal, targets};

/// S3 API, GetBucketAbac.
pub(crate) struct GetBucketAbac;

impl Operation for GetBucketAbac {
    type Input = GetBucketAbacRequest;
    type Output = GetBucketAbacOutput;

    fn targets(input: &GetBucketAbacRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetBucketAbacOutput, Failure> {
        let status = match request.bucket()?.record.tags_decide {
            true => BucketAbacStatus::Enabled,
            false => BucketAbacStatus::Disabled,
        };
        Ok(GetBucketAbacOutput {
            abac_status: Some(AbacStatus {
                status: Some(status),
            }),
        })
    }
}

/// S3 API, PutBucketAbac. It sets whether policies see the bucket's tags.
pub(crate) struct PutBucketAbac;

impl Operation for PutBucketAbac {
    type Input = PutBucketAbacRequest;
    type Output = NoOutput;

    fn targets(input: &PutBucketAbacRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let status = request.input().abac_status.status;
        let status = status.ok_or_else(|| refusal(Code::MalformedXml))?;
        let tags_decide = status == BucketAbacStatus::Enabled;
        change(&request, |record| record.tags_decide = tags_decide).await
    }
}

/// S3 API, GetBucketVersioning. There is no status if versioning was never configured.
pub(crate) struct GetBucketVersioning;

impl Operation for GetBucketVersioning {
    type Input = GetBucketVersioningRequest;
    type Output = GetBucketVersioningOutput;

    fn targets(input: &GetBucketVersioningRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetBucketVersioningOutput, Failure> {
        let status = match request.bucket()?.record.versioning {
            VersioningRecord::Never => None,
            VersioningRecord::Enabled => Some(BucketVersioningStatus::Enabled),
            VersioningRecord::Suspended => Some(BucketVersioningStatus::Suspended),
        };
        Ok(GetBucketVersioningOutput {
            status,
            mfa_delete: None,
        })
    }
}

/// S3 API, PutBucketVersioning.
pub(crate) struct PutBucketVersioning;

impl Operation for PutBucketVersioning {
    type Input = PutBucketVersioningRequest;
    type Output = NoOutput;

    fn targets(input: &PutBucketVersioningRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    fn check(input: &PutBucketVersioningRequest) -> Result<(), Refusal> {
        let configuration = &input.versioning_configuration;
        if configuration.mfa_delete == Some(MFADelete::Enabled) {
            return Err(Refusal::new(Code::NotImplemented, text::NO_MFA_DELETE));
        }
        match configuration.status {
            Some(_) => Ok(()),
            None => Err(refusal(Code::IllegalVersioningConfigurationException)),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let versioning = match request.input().versioning_configuration.status {
            Some(BucketVersioningStatus::Enabled) => VersioningRecord::Enabled,
            Some(BucketVersioningStatus::Suspended) => VersioningRecord::Suspended,
            None => return Err(refusal(Code::IllegalVersioningConfigurationException).into()),
        };
        change(&request, |record| record.versioning = versioning).await
    }
}

/// S3 API, GetBucketOwnershipControls.
pub(crate) struct GetBucketOwnershipControls;

impl Operation for GetBucketOwnershipControls {
    type Input = GetBucketOwnershipControlsRequest;
    type Output = GetBucketOwnershipControlsOutput;

    fn targets(input: &GetBucketOwnershipControlsRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<GetBucketOwnershipControlsOutput, Failure> {
        let ownership = request.bucket()?.record.ownership;
        let Some(OwnershipRecord::BucketOwnerEnforced) = ownership else {
            return Err(refusal(Code::OwnershipControlsNotFoundError).into());
        };
        let rule = OwnershipControlsRule {
            object_ownership: ObjectOwnership::BucketOwnerEnforced,
        };
        Ok(GetBucketOwnershipControlsOutput {
            ownership_controls: Some(OwnershipControls {
                rules: OwnershipControlsRules(vec![rule]),
            }),
        })
    }
}

/// S3 API, PutBucketOwnershipControls. Values other than BucketOwnerEnforced would need ACLs.
pub(crate) struct PutBucketOwnershipControls;

impl Operation for PutBucketOwnershipControls {
    type Input = PutBucketOwnershipControlsRequest;
    type Output = NoOutput;

    fn targets(input: &PutBucketOwnershipControlsRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    fn check(input: &PutBucketOwnershipControlsRequest) -> Result<(), Refusal> {
        match input.ownership_controls.rules.0.as_slice() {
            [rule] if rule.object_ownership == ObjectOwnership::BucketOwnerEnforced => Ok(()),
            [_] => Err(Refusal::new(Code::NotImplemented, text::OTHER_OWNERSHIP)),
            _ => Err(refusal(Code::MalformedXml)),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let enforced = Some(OwnershipRecord::BucketOwnerEnforced);
        change(&request, |record| record.ownership = enforced).await
    }
}

/// S3 API, DeleteBucketOwnershipControls.
pub(crate) struct DeleteBucketOwnershipControls;

impl Operation for DeleteBucketOwnershipControls {
    type Input = DeleteBucketOwnershipControlsRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteBucketOwnershipControlsRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        change(&request, |record| record.ownership = None).await
    }
}

/// S3 API, GetBucketAcl. The only grant gives the owner full control.
pub(crate) struct GetBucketAcl;

impl Operation for GetBucketAcl {
    type Input = GetBucketAclRequest;
    type Output = GetBucketAclOutput;

    fn targets(input: &GetBucketAclRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetBucketAclOutput, Failure> {
        let owner = owner(&request.bucket()?.record.account);
        let grant = Grant {
            grantee: Some(Grantee {
                display_name: None,
                email_address: None,
                id: owner.id.clone(),
                kind: Type::CanonicalUser,
                uri: None,
            }),
            permission: Some(Permission::FullControl),
        };
        Ok(GetBucketAclOutput {
            owner: Some(owner),
            grants: Some(Grants(vec![grant])),
        })
    }
}

/// S3 API, PutBucketAcl.
pub(crate) struct PutBucketAcl;

impl Operation for PutBucketAcl {
    type Input = PutBucketAclRequest;
    type Output = NoOutput;

    fn targets(input: &PutBucketAclRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    fn condition_keys<'i>(input: &'i PutBucketAclRequest, _: usize, keys: &mut Keys<'i>) {
        keys.maybe("s3:x-amz-acl", input.acl.as_ref().map(|acl| acl.as_str()));
    }

    async fn run(_: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        Err(refusal(Code::AccessControlListNotSupported).into())
    }
}

/// S3 API, GetBucketRequestPayment.
pub(crate) struct GetBucketRequestPayment;

impl Operation for GetBucketRequestPayment {
    type Input = GetBucketRequestPaymentRequest;
    type Output = GetBucketRequestPaymentOutput;

    fn targets(input: &GetBucketRequestPaymentRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(_: Authorized<'_, Self>) -> Result<GetBucketRequestPaymentOutput, Failure> {
        Ok(GetBucketRequestPaymentOutput {
            payer: Some(Payer::BucketOwner),
        })
    }
}
