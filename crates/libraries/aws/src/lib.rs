//! The AWS wire: signatures, JSON, Query, XML, shapes, errors and their texts. Pure: it does no I/O,
//! reads no clock, and knows nothing of keys, accounts or policies beyond how they are written.

pub mod acm;
pub mod acm_pca;
pub mod cbor;
pub mod cloudhsm;
pub mod cloudtrail;
pub mod cloudwatch;
pub mod error;
pub mod iam;
pub mod json;
pub mod kmip;
pub mod kms;
pub mod pem;
pub mod query;
pub mod resource_type;
pub mod s3;
pub mod secretsmanager;
pub mod shape;
pub mod sigv4;
pub mod ssm;
pub mod strongroom;
pub mod sts;
pub mod tagging;
pub mod text;
pub mod time;
pub mod transit;
pub mod unsupported;
pub mod xml;

mod patterns;

/// The operations of each API, by the name of its module.
pub const APIS: &[(&str, &[shape::OperationModel])] = &[
    ("acm", acm::OPERATIONS),
    ("acm-pca", acm_pca::OPERATIONS),
    ("cloudhsmv2", cloudhsm::OPERATIONS),
    ("cloudtrail", cloudtrail::OPERATIONS),
    ("cloudwatch", cloudwatch::OPERATIONS),
    ("iam", iam::OPERATIONS),
    ("kms", kms::OPERATIONS),
    ("resourcegroupstaggingapi", tagging::OPERATIONS),
    ("secretsmanager", secretsmanager::OPERATIONS),
    ("ssm", ssm::OPERATIONS),
    ("sts", sts::OPERATIONS),
];

/// The resource types that services declare.
pub const RESOURCE_TYPES: &[resource_type::ResourceType] = &[kmip::OBJECT, ssm::PARAMETER];
