//! The shapes of AWS Certificate Manager, version 2015-12-08, with the
//! names and constraints of botocore's model. They contain no Strongroom logic.

use crate::shape::{NoOutput, OperationModel};

mod accounts;
mod bindings;
mod certificates;
mod common;
mod endpoints;
mod patterns;
mod search;
mod tags;
mod validations;

pub use crate::cloudtrail::Text;
pub use accounts::*;
pub use bindings::*;
pub use certificates::*;
pub use common::*;
pub use endpoints::*;
pub use search::*;
pub use tags::*;
pub use validations::*;

/// The prefix of X-Amz-Target.
pub const TARGET_PREFIX: &str = "CertificateManager";

/// The operations that Strongroom serves.
pub const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<AddTagsToCertificateRequest, NoOutput>("AddTagsToCertificate"),
    OperationModel::new::<CreateAcmeDomainValidationRequest, CreateAcmeDomainValidationResponse>(
        "CreateAcmeDomainValidation",
    ),
    OperationModel::new::<CreateAcmeEndpointRequest, CreateAcmeEndpointResponse>(
        "CreateAcmeEndpoint",
    ),
    OperationModel::new::<
        CreateAcmeExternalAccountBindingRequest,
        CreateAcmeExternalAccountBindingResponse,
    >("CreateAcmeExternalAccountBinding"),
    OperationModel::new::<DeleteAcmeDomainValidationRequest, NoOutput>(
        "DeleteAcmeDomainValidation",
    ),
    OperationModel::new::<DeleteAcmeEndpointRequest, NoOutput>("DeleteAcmeEndpoint"),
    OperationModel::new::<DeleteAcmeExternalAccountBindingRequest, NoOutput>(
        "DeleteAcmeExternalAccountBinding",
    ),
    OperationModel::new::<DeleteCertificateRequest, NoOutput>("DeleteCertificate"),
    OperationModel::new::<DescribeAcmeAccountRequest, DescribeAcmeAccountResponse>(
        "DescribeAcmeAccount",
    ),
    OperationModel::new::<DescribeAcmeDomainValidationRequest, DescribeAcmeDomainValidationResponse>(
        "DescribeAcmeDomainValidation",
    ),
    OperationModel::new::<DescribeAcmeEndpointRequest, DescribeAcmeEndpointResponse>(
        "DescribeAcmeEndpoint",
    ),
    OperationModel::new::<
        DescribeAcmeExternalAccountBindingRequest,
        DescribeAcmeExternalAccountBindingResponse,
    >("DescribeAcmeExternalAccountBinding"),
    OperationModel::new::<DescribeCertificateRequest, DescribeCertificateResponse>(
        "DescribeCertificate",
    ),
    OperationModel::new::<ExportCertificateRequest, ExportCertificateResponse>("ExportCertificate"),
    OperationModel::new::<
        GetAcmeExternalAccountBindingCredentialsRequest,
        GetAcmeExternalAccountBindingCredentialsResponse,
    >("GetAcmeExternalAccountBindingCredentials"),
    OperationModel::new::<GetCertificateRequest, GetCertificateResponse>("GetCertificate"),
    OperationModel::new::<ImportCertificateRequest, ImportCertificateResponse>("ImportCertificate"),
    OperationModel::new::<ListAcmeAccountsRequest, ListAcmeAccountsResponse>("ListAcmeAccounts"),
    OperationModel::new::<ListAcmeDomainValidationsRequest, ListAcmeDomainValidationsResponse>(
        "ListAcmeDomainValidations",
    ),
    OperationModel::new::<ListAcmeEndpointsRequest, ListAcmeEndpointsResponse>("ListAcmeEndpoints"),
    OperationModel::new::<
        ListAcmeExternalAccountBindingsRequest,
        ListAcmeExternalAccountBindingsResponse,
    >("ListAcmeExternalAccountBindings"),
    OperationModel::new::<ListCertificatesRequest, ListCertificatesResponse>("ListCertificates"),
    OperationModel::new::<ListTagsForCertificateRequest, ListTagsForCertificateResponse>(
        "ListTagsForCertificate",
    ),
    OperationModel::new::<ListTagsForResourceRequest, ListTagsForResourceResponse>(
        "ListTagsForResource",
    ),
    OperationModel::new::<RemoveTagsFromCertificateRequest, NoOutput>("RemoveTagsFromCertificate"),
    OperationModel::new::<RenewCertificateRequest, NoOutput>("RenewCertificate"),
    OperationModel::new::<RequestCertificateRequest, RequestCertificateResponse>(
        "RequestCertificate",
    ),
    OperationModel::new::<RevokeAcmeAccountRequest, NoOutput>("RevokeAcmeAccount"),
    OperationModel::new::<RevokeAcmeExternalAccountBindingRequest, NoOutput>(
        "RevokeAcmeExternalAccountBinding",
    ),
    OperationModel::new::<RevokeCertificateRequest, RevokeCertificateResponse>("RevokeCertificate"),
    OperationModel::new::<SearchCertificatesRequest, SearchCertificatesResponse>(
        "SearchCertificates",
    ),
    OperationModel::new::<TagResourceRequest, NoOutput>("TagResource"),
    OperationModel::new::<UntagResourceRequest, NoOutput>("UntagResource"),
    OperationModel::new::<UpdateAcmeDomainValidationRequest, NoOutput>(
        "UpdateAcmeDomainValidation",
    ),
    OperationModel::new::<UpdateAcmeEndpointRequest, NoOutput>("UpdateAcmeEndpoint"),
];
