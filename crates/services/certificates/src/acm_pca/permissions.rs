//! The permission of Certificate Manager to renew certificates with a CA. As in AWS, no other
//! principal and no other set of actions can be granted, so a CA has at most one permission.

use serde_json::json;
use strongroom_aws::acm_pca::CertificateAuthorityStatus::{
    Active, Disabled, Expired, PendingCertificate,
};
use strongroom_aws::acm_pca::{
    AccountId, ActionList, ActionType, Arn, CreatePermissionRequest, DeletePermissionRequest,
    ListPermissionsRequest, ListPermissionsResponse, Permission, PermissionList, Principal, TStamp,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

use super::authorities::invalid_token;
use super::authority;
use super::queries::{CertificateQueries, CertificateWrites};
use super::records::{PermissionRecord, ResourceName};

/// The service principal of Certificate Manager.
pub(crate) const PRINCIPAL: &str = "acm.amazonaws.com";

const ACTIONS: [ActionType; 3] = [
    ActionType::IssueCertificate,
    ActionType::GetCertificate,
    ActionType::ListPermissions,
];

/// Reads the permission of a CA.
pub(crate) fn read(
    core: &Core,
    authority: &ResourceName,
) -> Result<Option<Stored<PermissionRecord>>, Failure> {
    core.records.keyed(&[authority.id.as_bytes()])
}

/// AWS Private CA API, CreatePermission.
pub(super) struct CreatePermission;

impl Operation for CreatePermission {
    type Input = CreatePermissionRequest;
    type Output = NoOutput;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        let actions = &input.actions.0;
        if actions.iter().all(|it| ACTIONS.contains(it))
            && ACTIONS.iter().all(|it| actions.contains(it))
        {
            return Ok(());
        }
        let message = "Renewal needs exactly the actions IssueCertificate, GetCertificate and ListPermissions.";
        Err(Refusal::new(CertificateException::Validation, message))
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let name = find(request.call(), &input.certificate_authority_arn)?;
        check_grantee(&name, &input.principal, input.source_account.as_ref())?;
        if read(request.core(), &name)?.is_some() {
            let message = format!("The CA already has a permission for {PRINCIPAL}.");
            return Err(refuse_with(
                CertificateException::PermissionAlreadyExists,
                message,
            ));
        }
        let record = PermissionRecord {
            authority: name.id,
            created: request.env().clock.now().into(),
        };
        request.commit(Changes::default().insert(&record)).await?;
        Ok(NoOutput)
    }
}

/// AWS Private CA API, DeletePermission.
pub(super) struct DeletePermission;

impl Operation for DeletePermission {
    type Input = DeletePermissionRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let name = find(request.call(), &input.certificate_authority_arn)?;
        check_grantee(&name, &input.principal, input.source_account.as_ref())?;
        let stored = read(request.core(), &name)?.ok_or_else(|| {
            let message = format!("The CA has no permission for {PRINCIPAL}.");
            refuse_with(CertificateException::ResourceNotFound, message)
        })?;
        request.commit(Changes::default().remove(&stored)).await?;
        Ok(NoOutput)
    }
}

/// AWS Private CA API, ListPermissions.
pub(super) struct ListPermissions;

impl Operation for ListPermissions {
    type Input = ListPermissionsRequest;
    type Output = ListPermissionsResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let input = request.input();
        let name = find(request.call(), &input.certificate_authority_arn)?;
        if input.next_token.is_some() {
            return Err(invalid_token());
        }
        let found = read(request.core(), &name)?.map(|stored| describe(&name, &stored.record));
        Ok(ListPermissionsResponse {
            next_token: None,
            permissions: Some(PermissionList(found.into_iter().collect())),
        })
    }
}

fn find(call: &Call<'_>, arn: &Arn) -> Result<ResourceName, Failure> {
    let record = authority::find(call, arn.as_str())?.record;
    record.require_status(call.core, &[PendingCertificate, Active, Disabled, Expired])?;
    call.note_resource(record.arn());
    Ok(record.name)
}

fn check_grantee(
    authority: &ResourceName,
    principal: &Principal,
    account: Option<&AccountId>,
) -> Result<(), Failure> {
    let own = authority.account.as_str();
    if principal.as_str() == PRINCIPAL && account.is_none_or(|account| account.as_str() == own) {
        return Ok(());
    }
    let message = format!("Principal must be {PRINCIPAL}, and SourceAccount the CA's account.");
    Err(refuse_with(CertificateException::Validation, message))
}

fn describe(name: &ResourceName, record: &PermissionRecord) -> Permission {
    let (arn, account) = (authority::arn(name), name.account.as_str());
    let actions = ACTIONS.map(|action| format!("acm-pca:{}", action.as_str()));
    let policy = json!({
        "Version": "2012-10-17",
        "Statement": [{
            "Effect": "Allow",
            "Principal": {"Service": PRINCIPAL},
            "Action": actions,
            "Resource": arn,
            "Condition": {"StringEquals": {"aws:SourceAccount": account}},
        }],
    });
    Permission {
        certificate_authority_arn: Some(arn.into()),
        created_at: Some(TStamp(record.created.into())),
        principal: Some(PRINCIPAL.into()),
        source_account: Some(account.into()),
        actions: Some(ActionList(ACTIONS.to_vec())),
        policy: Some(policy.to_string().into()),
    }
}
