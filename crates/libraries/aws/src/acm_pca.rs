//! The shapes of AWS Private CA, version 2017-08-22, with the
//! names and constraints of botocore's model. They contain no Strongroom logic.

use crate::shape::{NoOutput, OperationModel};

mod authorities;
mod certificates;
mod common;
mod patterns;
mod permissions;
mod tags;

pub use crate::cloudtrail::Text;
pub use authorities::*;
pub use certificates::*;
pub use common::*;
pub use permissions::*;
pub use tags::*;

/// The prefix of X-Amz-Target.
pub const TARGET_PREFIX: &str = "ACMPrivateCA";

/// The operations that Strongroom serves.
pub const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<CreateCertificateAuthorityRequest, CreateCertificateAuthorityResponse>(
        "CreateCertificateAuthority",
    ),
    OperationModel::new::<CreatePermissionRequest, NoOutput>("CreatePermission"),
    OperationModel::new::<DeleteCertificateAuthorityRequest, NoOutput>(
        "DeleteCertificateAuthority",
    ),
    OperationModel::new::<DeletePermissionRequest, NoOutput>("DeletePermission"),
    OperationModel::new::<DescribeCertificateAuthorityRequest, DescribeCertificateAuthorityResponse>(
        "DescribeCertificateAuthority",
    ),
    OperationModel::new::<GetCertificateRequest, GetCertificateResponse>("GetCertificate"),
    OperationModel::new::<
        GetCertificateAuthorityCertificateRequest,
        GetCertificateAuthorityCertificateResponse,
    >("GetCertificateAuthorityCertificate"),
    OperationModel::new::<GetCertificateAuthorityCsrRequest, GetCertificateAuthorityCsrResponse>(
        "GetCertificateAuthorityCsr",
    ),
    OperationModel::new::<ImportCertificateAuthorityCertificateRequest, NoOutput>(
        "ImportCertificateAuthorityCertificate",
    ),
    OperationModel::new::<IssueCertificateRequest, IssueCertificateResponse>("IssueCertificate"),
    OperationModel::new::<ListCertificateAuthoritiesRequest, ListCertificateAuthoritiesResponse>(
        "ListCertificateAuthorities",
    ),
    OperationModel::new::<ListPermissionsRequest, ListPermissionsResponse>("ListPermissions"),
    OperationModel::new::<ListTagsRequest, ListTagsResponse>("ListTags"),
    OperationModel::new::<RestoreCertificateAuthorityRequest, NoOutput>(
        "RestoreCertificateAuthority",
    ),
    OperationModel::new::<RevokeCertificateRequest, NoOutput>("RevokeCertificate"),
    OperationModel::new::<TagCertificateAuthorityRequest, NoOutput>("TagCertificateAuthority"),
    OperationModel::new::<UntagCertificateAuthorityRequest, NoOutput>("UntagCertificateAuthority"),
    OperationModel::new::<UpdateCertificateAuthorityRequest, NoOutput>(
        "UpdateCertificateAuthority",
    ),
];
