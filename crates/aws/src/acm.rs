//! The shapes of AWS Certificate Manager's ACME operations, version 2015-12-08, with the
//! names and constraints of botocore's model. They contain no Strongroom logic.

use crate::shape::{NoOutput, OperationModel};

mod accounts;
mod bindings;
mod common;
mod endpoints;
mod patterns;
mod tags;
mod validations;

pub use crate::cloudtrail::Text;
pub use accounts::*;
pub use bindings::*;
pub use common::*;
pub use endpoints::*;
pub use tags::*;
pub use validations::*;

/// The prefix of X-Amz-Target.
pub const TARGET_PREFIX: &str = "CertificateManager";

/// The operations that Strongroom serves.
pub const OPERATIONS: &[OperationModel] = &[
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
    OperationModel::new::<
        GetAcmeExternalAccountBindingCredentialsRequest,
        GetAcmeExternalAccountBindingCredentialsResponse,
    >("GetAcmeExternalAccountBindingCredentials"),
    OperationModel::new::<ListAcmeAccountsRequest, ListAcmeAccountsResponse>("ListAcmeAccounts"),
    OperationModel::new::<ListAcmeDomainValidationsRequest, ListAcmeDomainValidationsResponse>(
        "ListAcmeDomainValidations",
    ),
    OperationModel::new::<ListAcmeEndpointsRequest, ListAcmeEndpointsResponse>("ListAcmeEndpoints"),
    OperationModel::new::<
        ListAcmeExternalAccountBindingsRequest,
        ListAcmeExternalAccountBindingsResponse,
    >("ListAcmeExternalAccountBindings"),
    OperationModel::new::<ListTagsForResourceRequest, ListTagsForResourceResponse>(
        "ListTagsForResource",
    ),
    OperationModel::new::<RevokeAcmeAccountRequest, NoOutput>("RevokeAcmeAccount"),
    OperationModel::new::<RevokeAcmeExternalAccountBindingRequest, NoOutput>(
        "RevokeAcmeExternalAccountBinding",
    ),
    OperationModel::new::<TagResourceRequest, NoOutput>("TagResource"),
    OperationModel::new::<UntagResourceRequest, NoOutput>("UntagResource"),
    OperationModel::new::<UpdateAcmeDomainValidationRequest, NoOutput>(
        "UpdateAcmeDomainValidation",
    ),
    OperationModel::new::<UpdateAcmeEndpointRequest, NoOutput>("UpdateAcmeEndpoint"),
];
