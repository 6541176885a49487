//! The ACME part of AWS Certificate Manager: endpoints, domain validations, external account
//! bindings and accounts. `acme` serves the clients of an endpoint.
//!
//! An endpoint issues from a CA of Private CA. Domains are approved in advance by a caller who may
//! issue from that CA, so there are no challenges and the server connects to nobody.

use strongroom_aws::acm as wire;
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::kms::CONTENT_TYPE;
use strongroom_aws::shape::NotShape;
use strongroom_base::id::AccountId;
use strongroom_core::catalog::{Definition, Job, Schedule};
use strongroom_core::failure::Failure;
use strongroom_core::kms::Kms;
use strongroom_core::operation::{ErrorForm, JsonForm, Limit, Most, Place, Service};
use strongroom_core::request::json;
use strongroom_core::table;
use strongroom_core::threads::locks::LockClass;
use strongroom_pki::acme::payload;

use super::acm_pca::records::ResourceName;
use super::acm_pca::{sweep, tags::TAGS_MAX};
use records::{
    AccountKeyRecord, AcmeAccountRecord, BindingRecord, DomainRecord, EndpointRecord, OrderRecord,
};
use resources::is_orphan;

mod accounts;
pub mod acme;
mod bindings;
mod domains;
mod endpoints;
pub mod records;
mod resources;
mod tags;

/// The service principal that assumes the role of a binding.
const PRINCIPAL: &str = "acm-acme.amazonaws.com";

/// Issuing holds it shared, by account. A change that narrows what an endpoint issues holds it
/// exclusively, so that no certificate is issued under the old settings once the change has returned.
const ISSUANCE_LOCK: LockClass = LockClass("acm:issuance");

// The resource types, in the API reference.
const ENDPOINT: &str = "the endpoint";
const VALIDATION: &str = "the domain validation";
const BINDING: &str = "the external account binding";
const TAGGED: &str = "the endpoint, domain validation or binding";

/// The operations and background work of Certificate Manager.
pub static DEFINITION: Definition = Definition {
    jobs: &[Job {
        name: "ACME cleanup",
        schedule: Schedule::Tick,
        run: |kms| Box::pin(tick(kms)),
    }],
    ..Definition::new(&SERVICE, &[OPERATIONS])
};

/// The description of the service.
pub(crate) static SERVICE: Service = Service {
    name: "acm",
    title: "Certificate Manager",
    action_prefix: "acm",
    json: Some(JsonForm {
        target_prefix: wire::TARGET_PREFIX,
        content_type: CONTENT_TYPE,
    }),
    query: None,
    cbor: None,
    refuse_input: NotShape::json,
    errors: ErrorForm::PlainWith("InternalServerException"),
    place: Place::Regions,
    changes_rights: false,
    serves_user_sessions: true,
    shapes: wire::OPERATIONS,
    differences: DIFFERENCES,
    limits: LIMITS,
};

table! {
    "CreateAcmeDomainValidation" json::<domains::CreateAcmeDomainValidation>, Named("the endpoint, its CA, and the new domain validation") ["acm:CreateAcmeDomainValidation", "acm-pca:IssueCertificate", "acm:TagResource"], Mutation, Arn;
    "CreateAcmeEndpoint" json::<endpoints::CreateAcmeEndpoint>, Named("the new endpoint, and its CA") ["acm:CreateAcmeEndpoint", "acm-pca:IssueCertificate", "acm:TagResource"], Mutation, Arn;
    "CreateAcmeExternalAccountBinding" json::<bindings::CreateAcmeExternalAccountBinding>, Named("the endpoint, the role, and the new binding") ["acm:CreateAcmeExternalAccountBinding", "iam:PassRole", "acm:TagResource"], Mutation, Arn;
    "DeleteAcmeDomainValidation" json::<domains::DeleteAcmeDomainValidation>, Named(VALIDATION) ["acm:DeleteAcmeDomainValidation"], Mutation;
    "DeleteAcmeEndpoint" json::<endpoints::DeleteAcmeEndpoint>, Named(ENDPOINT) ["acm:DeleteAcmeEndpoint"], Mutation;
    "DeleteAcmeExternalAccountBinding" json::<bindings::DeleteAcmeExternalAccountBinding>, Named(BINDING) ["acm:DeleteAcmeExternalAccountBinding"], Mutation;
    "DescribeAcmeAccount" json::<accounts::DescribeAcmeAccount>, Named(ENDPOINT) ["acm:DescribeAcmeAccount"], Read;
    "DescribeAcmeDomainValidation" json::<domains::DescribeAcmeDomainValidation>, Named(VALIDATION) ["acm:DescribeAcmeDomainValidation"], Read;
    "DescribeAcmeEndpoint" json::<endpoints::DescribeAcmeEndpoint>, Named(ENDPOINT) ["acm:DescribeAcmeEndpoint"], Read;
    "DescribeAcmeExternalAccountBinding" json::<bindings::DescribeAcmeExternalAccountBinding>, Named(BINDING) ["acm:DescribeAcmeExternalAccountBinding"], Read;
    "GetAcmeExternalAccountBindingCredentials" json::<bindings::GetAcmeExternalAccountBindingCredentials>, Named("the binding, and its role") ["acm:GetAcmeExternalAccountBindingCredentials", "iam:PassRole"], Read;
    "ListAcmeAccounts" json::<accounts::ListAcmeAccounts>, Named(ENDPOINT) ["acm:ListAcmeAccounts"], Read;
    "ListAcmeDomainValidations" json::<domains::ListAcmeDomainValidations>, Named(ENDPOINT) ["acm:ListAcmeDomainValidations"], Read;
    "ListAcmeEndpoints" json::<endpoints::ListAcmeEndpoints>, Account ["acm:ListAcmeEndpoints"], Read;
    "ListAcmeExternalAccountBindings" json::<bindings::ListAcmeExternalAccountBindings>, Named(ENDPOINT) ["acm:ListAcmeExternalAccountBindings"], Read;
    "ListTagsForResource" json::<tags::ListTagsForResource>, Named(TAGGED) ["acm:ListTagsForResource"], Read;
    "RevokeAcmeAccount" json::<accounts::RevokeAcmeAccount>, Named(ENDPOINT) ["acm:RevokeAcmeAccount"], Mutation;
    "RevokeAcmeExternalAccountBinding" json::<bindings::RevokeAcmeExternalAccountBinding>, Named(BINDING) ["acm:RevokeAcmeExternalAccountBinding"], Mutation;
    "TagResource" json::<tags::TagResource>, Named(TAGGED) ["acm:TagResource"], Mutation;
    "UntagResource" json::<tags::UntagResource>, Named(TAGGED) ["acm:UntagResource"], Mutation;
    "UpdateAcmeDomainValidation" json::<domains::UpdateAcmeDomainValidation>, Named("the domain validation, and the endpoint's CA") ["acm:UpdateAcmeDomainValidation", "acm-pca:IssueCertificate"], Mutation;
    "UpdateAcmeEndpoint" json::<endpoints::UpdateAcmeEndpoint>, Named(ENDPOINT) ["acm:UpdateAcmeEndpoint"], Mutation;
}

/// The known differences from AWS, by operation.
const DIFFERENCES: &[(&str, &str)] = &[
    (
        "CreateAcmeDomainValidation",
        "The domain is valid at once, without a DNS record. HostedZoneId is refused. By default, only the exact domain is in scope.",
    ),
    (
        "CreateAcmeEndpoint",
        "The tag `strongroom:authority` must have the ARN of the private CA that issues. CertificateTags are refused.",
    ),
    (
        "CreateAcmeExternalAccountBinding",
        "The binding refers to the role by its unique id, so a new role of the same name inherits nothing.",
    ),
    (
        "GetAcmeExternalAccountBindingCredentials",
        "The credentials let a client act as the binding's role, so the caller needs iam:PassRole on it.",
    ),
];

/// The fixed limits, in the order of the API reference.
const LIMITS: &[Limit] = &[
    Limit(
        "ACME endpoints of an account in a Region",
        Most::Count(&endpoints::ENDPOINTS_MAX),
        "ServiceQuotaExceededException",
    ),
    Limit(
        "tags of an ACME resource",
        Most::Count(&TAGS_MAX),
        "ServiceQuotaExceededException",
    ),
    Limit(
        "names in an ACME order",
        Most::Count(&payload::NAMES_MAX),
        "malformed",
    ),
    Limit(
        "contacts of an ACME account",
        Most::Count(&payload::CONTACTS_MAX),
        "invalidContact",
    ),
    Limit(
        "ACME accounts registered with a binding",
        Most::Count(&acme::quotas::ACCOUNTS_MAX),
        "rateLimited",
    ),
    Limit(
        "orders and updates of an ACME account in an hour",
        Most::Count(&acme::quotas::ACCOUNT_CHANGES_MAX),
        "rateLimited",
    ),
    Limit(
        "orders and updates of all accounts of a binding in an hour",
        Most::Count(&acme::quotas::BINDING_CHANGES_MAX),
        "rateLimited",
    ),
];

/// On the leader, deletes expired orders and the records of deleted endpoints.
pub(crate) async fn tick(kms: &Kms) -> Result<(), Failure> {
    let Some(_lead) = kms.lead() else {
        return Ok(());
    };
    sweep::step(kms, |_, it: &EndpointRecord| Ok(Some(it.name.account))).await?;
    sweep::step(kms, |kms, it: &OrderRecord| {
        match kms.domain_time() > it.expires.into() {
            true => Ok(None),
            false => owner(kms, &it.endpoint),
        }
    })
    .await?;
    sweep::step(kms, |kms, it: &DomainRecord| owner(kms, &it.endpoint)).await?;
    sweep::step(kms, |kms, it: &BindingRecord| owner(kms, &it.endpoint)).await?;
    sweep::step(kms, |kms, it: &AcmeAccountRecord| owner(kms, &it.endpoint)).await?;
    sweep::step(kms, |kms, it: &AccountKeyRecord| owner(kms, &it.endpoint)).await
}

/// Returns the account of `endpoint`, unless the endpoint is deleted.
fn owner(kms: &Kms, endpoint: &ResourceName) -> Result<Option<AccountId>, Failure> {
    Ok((!is_orphan(kms, endpoint)?).then_some(endpoint.account))
}

fn invalid(message: impl Into<String>) -> Refusal {
    Refusal::new(CertificateException::Validation, message)
}
