//! Static metadata of services and operations: names, protocols, permissions and audit classes. The
//! handlers are listed with this metadata in each service's table.

use std::fmt;
use std::time::Duration;

use strongroom_aws::error::{Exception, QueryException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::query::Form;
use strongroom_aws::shape::{NotShape, OperationModel};
use strongroom_aws::xml;
use strongroom_base::id::Region;

/// The static description of a service.
pub struct Service {
    /// The name in credential scopes and audit records.
    pub name: &'static str,
    /// The name in documentation.
    pub title: &'static str,
    /// The prefix of its actions (Service Authorization Reference, "Service prefix").
    pub action_prefix: &'static str,
    /// Its AWS JSON parameters, if it supports that protocol.
    pub json: Option<JsonForm>,
    /// Its Query parameters, if it supports that protocol.
    pub query: Option<xml::Service>,
    /// Its name in the paths of Smithy RPC v2 CBOR, if it supports that protocol.
    pub cbor: Option<&'static str>,
    /// Returns the client error for an input that does not match its shape.
    pub refuse_input: fn(&NotShape) -> Refusal,
    /// The format of its errors in JSON and CBOR.
    pub errors: ErrorForm,
    /// Whether its endpoints and resources are regional or global.
    pub place: Place,
    /// Whether the service's changes alter permissions. If so, each of them holds the account's
    /// permissions lock exclusively, and all other changes of the account wait for it.
    pub changes_rights: bool,
    /// Whether user sessions without MFA may call it (STS API, GetSessionToken and
    /// GetFederationToken).
    pub serves_user_sessions: bool,
    /// The shapes of its operations, by name.
    pub shapes: &'static [OperationModel],
    /// The differences from AWS that users would notice, by operation.
    pub differences: &'static [(&'static str, &'static str)],
    /// Its fixed limits, excluding the configurable quotas.
    pub limits: &'static [Limit],
}

/// A limit that callers can reach: the quantity, its maximum, and the response when it is exceeded.
pub struct Limit(pub &'static str, pub Most, pub &'static str);

/// The maximum value of a limit.
pub enum Most {
    /// A number of items.
    Count(&'static (dyn fmt::Display + Sync)),
    /// A size in bytes.
    Bytes(usize),
    /// A duration.
    Time(Duration),
}

/// The parameters of a service's AWS JSON protocol.
pub struct JsonForm {
    /// The prefix of its operations in the `X-Amz-Target` header.
    pub target_prefix: &'static str,
    /// The content type of requests and replies.
    pub content_type: &'static str,
}

/// The format of errors in JSON and CBOR.
#[derive(Clone, Copy)]
pub enum ErrorForm {
    /// The error is identified by the exception's name.
    Plain,
    /// As `Plain`, with this name for internal errors, also in Query and in audit records.
    PlainWith(&'static str),
    /// The error is identified by the shape name that this function returns, and a header carries
    /// its Query code (Smithy 2.0, "aws.protocols#awsQueryCompatible").
    QueryCompatible(fn(QueryException) -> String),
}

impl ErrorForm {
    /// Returns the name under which the service reports `exception`.
    pub fn name(self, exception: Exception) -> &'static str {
        match self {
            Self::PlainWith(name) if exception.status() == 500 => name,
            Self::QueryCompatible(_) if exception.status() == 500 => {
                QueryException::InternalServiceError.name()
            }
            Self::Plain | Self::PlainWith(_) | Self::QueryCompatible(_) => exception.name(),
        }
    }
}

/// Whether a service's endpoints and resources are regional or global.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// Endpoints and resources are regional.
    Regions,
    /// Every Region has an endpoint, but resources are global.
    Endpoints,
    /// Each partition has one endpoint, whichever Region a request is signed for. Resources are
    /// global.
    Home,
}

/// The Region of IAM's endpoint in each partition (AWS General Reference, "IAM endpoints").
const HOMES: &[(&str, &str)] = &[
    ("aws", "us-east-1"),
    ("aws-cn", "cn-north-1"),
    ("aws-us-gov", "us-gov-west-1"),
    ("aws-iso", "us-iso-east-1"),
    ("aws-iso-b", "us-isob-east-1"),
    ("aws-iso-e", "eu-isoe-west-1"),
    ("aws-iso-f", "us-isof-south-1"),
    ("aws-eusc", "eusc-de-east-1"),
];

impl Place {
    /// Returns whether the service's resources are global.
    pub fn is_global(self) -> bool {
        match self {
            Self::Regions => false,
            Self::Endpoints | Self::Home => true,
        }
    }

    /// Returns the Region that serves a request signed for `signed`.
    pub fn called(self, signed: Region) -> Region {
        match self {
            Self::Regions | Self::Endpoints => signed,
            Self::Home => {
                let home = HOMES.iter().find(|(name, _)| *name == signed.partition());
                let home = home.and_then(|(_, region)| region.parse().ok());
                home.unwrap_or(signed)
            }
        }
    }
}

/// Service names are unique.
impl PartialEq for Service {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl fmt::Debug for Service {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.name)
    }
}

/// The parsed body of a request, by protocol.
pub enum Input<'i> {
    /// AWS JSON.
    Json(Json<'i>),
    /// Smithy RPC v2 CBOR.
    Cbor(Json<'i>),
    /// Query.
    Form(Form),
}

/// An operation.
#[derive(Clone, Copy, Debug)]
pub struct Op {
    /// The name, as clients send it.
    pub name: &'static str,
    /// The service it belongs to.
    pub service: &'static Service,
    /// The actions a caller needs, in the order of the resources.
    pub actions: &'static [&'static str],
    /// The kind of resource on which the actions are needed.
    pub resource: ResourceKind,
    /// Its classification for auditing.
    pub audit: AuditClass,
    /// The part of the response that the audit record includes.
    pub answer: Answer,
    /// AWS's quota in calls per second, account and Region, if the operation has its own.
    pub calls_per_second: Option<u32>,
    /// Its index in the catalog and the metrics.
    pub number: usize,
    /// The storage priority that its service declares. [`StoragePriority::of`] returns the effective one.
    pub priority: Option<StoragePriority>,
    /// Whether its service declares it a long read.
    pub is_long_read: bool,
}

/// Whether a change may use reserved space when the store or the disk is nearly full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoragePriority {
    /// It may not use any reserve.
    Ordinary,
    /// It ends access or frees space, and may use the reserves of etcd and of the disk.
    Withdrawal,
    /// It cancels a scheduled deletion, and is attempted as long as the store accepts writes.
    Cancellation,
}

/// The part of a response that the audit record includes (CloudTrail User Guide, responseElements).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Nothing.
    Unrecorded,
    /// `keyId`: the ARN of the first key that was resolved.
    FirstKey,
    /// `keyId`: the ARN of the last key that was resolved.
    LastKey,
    /// `keyId`: as the client wrote it.
    KeyAsTyped,
    /// `arn`: the ARN of the resource.
    Arn,
    /// The response elements that the handler has added to the call's audit record before its
    /// commit.
    Noted,
}

/// The classification of an operation for auditing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditClass {
    /// Reads metadata.
    Read,
    /// Uses a key.
    Cryptographic,
    /// Issues credentials. Nothing is stored, but the call is recorded as a change, as AWS's
    /// CloudTrail does for GetSessionToken and GetFederationToken.
    Issue,
    /// Changes state: its record is committed with the change.
    Mutation,
}

impl AuditClass {
    /// Returns the value of CloudTrail's `readOnly` field.
    pub fn is_read_only(self) -> bool {
        match self {
            Self::Read | Self::Cryptographic => true,
            Self::Issue | Self::Mutation => false,
        }
    }
}

/// The kind of resource on which an operation is authorized.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResourceKind {
    /// Nothing: the caller needs no permission.
    Nothing,
    /// The account: identity policies only.
    Account,
    /// One key, which may be another account's.
    Key,
    /// One key of the caller's account.
    OwnKey,
    /// One key, and the account.
    KeyAndAccount,
    /// The key that a ciphertext names.
    CiphertextKey,
    /// Two keys, which may be other accounts'.
    TwoKeys,
    /// Two keys of the caller's account.
    TwoOwnKeys,
    /// An alias, and the keys that it names before and after the call.
    AliasAndKeys,
    /// A grant, whose own terms name the principals that may retire it.
    Grant,
    /// A user, group, role or managed policy: identity policies only.
    Entity,
    /// A resource that its service looks up, with its description for the API reference.
    Named(&'static str),
    /// A trail: identity policies only.
    Trail,
    /// A bucket of S3, which may be another account's.
    Bucket,
    /// A role to be assumed, which may be another account's.
    Role,
    /// A role to be assumed with an OIDC token. These requests are not signed.
    RoleForToken,
}

impl ResourceKind {
    /// Returns whether the keys may belong to other accounts (KMS Developer Guide, "Allowing users
    /// in other accounts to use a KMS key").
    pub fn reaches_other_accounts(self) -> bool {
        match self {
            Self::Key | Self::CiphertextKey | Self::TwoKeys | Self::Grant => true,
            Self::Nothing
            | Self::Account
            | Self::OwnKey
            | Self::TwoOwnKeys
            | Self::KeyAndAccount
            | Self::AliasAndKeys
            | Self::Entity
            | Self::Named(_)
            | Self::Trail
            | Self::Bucket
            | Self::Role
            | Self::RoleForToken => false,
        }
    }
}
