//! Services and operations as every part of the server may know them: names, protocols, permissions, and what the audit records.
//! What an operation does stands beside its description, in the table of its service.

use std::fmt;
use std::time::Duration;

use strongroom_aws::error::{Exception, QueryException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::query::Form;
use strongroom_aws::shape::{NotShape, OperationModel};
use strongroom_aws::xml;
use strongroom_base::id::Region;

/// A service of the endpoint, as its folder describes it.
pub struct Service {
    /// The name in credential scopes and audit records.
    pub name: &'static str,
    /// The name in documents.
    pub title: &'static str,
    /// What its actions begin with (Service Authorization Reference, "Service prefix").
    pub action_prefix: &'static str,
    /// How it speaks AWS JSON, if it does.
    pub json: Option<JsonForm>,
    /// How it speaks Query, if it does.
    pub query: Option<xml::Service>,
    /// Its name in the paths of Smithy RPC v2 CBOR, if it speaks that.
    pub cbor: Option<&'static str>,
    /// What clients are told of an input that does not fit its shape.
    pub refuse_input: fn(&NotShape) -> Refusal,
    /// How its errors are told in JSON and CBOR.
    pub errors: ErrorForm,
    /// Where it is.
    pub place: Place,
    /// Whether its changes are those of what callers may do. They are made in the turn of an account's rights, for which all other
    /// changes wait.
    pub changes_rights: bool,
    /// Whether sessions of users may call it, who have no second factor (STS API, GetSessionToken and GetFederationToken).
    pub serves_user_sessions: bool,
    /// The shapes of its operations, by name.
    pub shapes: &'static [OperationModel],
    /// What users of AWS would notice, by operation.
    pub differences: &'static [(&'static str, &'static str)],
    /// What its callers may have at most, without the quotas that a configuration can set.
    pub limits: &'static [Limit],
}

/// A limit that callers can meet: what it counts, how much there may be, and what they are answered beyond it.
pub struct Limit(pub &'static str, pub Most, pub &'static str);

/// How much there may be of something.
pub enum Most {
    /// So many.
    Count(&'static (dyn fmt::Display + Sync)),
    /// So many bytes.
    Bytes(usize),
    /// So long.
    Time(Duration),
}

/// How a service speaks AWS JSON.
pub struct JsonForm {
    /// What the targets of its operations begin with.
    pub target_prefix: &'static str,
    /// The content type of requests and replies.
    pub content_type: &'static str,
}

/// How errors are told in JSON and CBOR.
#[derive(Clone, Copy)]
pub enum ErrorForm {
    /// By the exception's name.
    Plain,
    /// As `Plain`, with this name for internal errors, also in Query and in audit records.
    PlainWith(&'static str),
    /// By the name of its shape, which this function knows, with the code that Query has for it in a header (Smithy 2.0,
    /// "aws.protocols#awsQueryCompatible").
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

/// Where a service is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// In every Region, and what it has, too.
    Regions,
    /// It is called in every Region; what it has is in none.
    Endpoints,
    /// It is called in one Region of each partition, for whichever a request is signed; what it has is in none.
    Home,
}

/// Where IAM is called in each partition (AWS General Reference, "IAM endpoints").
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
    /// Whether what the service has is in no Region.
    pub fn is_global(self) -> bool {
        match self {
            Self::Regions => false,
            Self::Endpoints | Self::Home => true,
        }
    }

    /// The Region that a request calls which is signed for `signed`.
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

/// No two services have one name.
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

/// What a call brings, in its protocol.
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
    /// On what they are needed.
    pub resource: ResourceKind,
    /// What the audit makes of it.
    pub audit: AuditClass,
    /// What the audit records of its answer.
    pub answer: Answer,
    /// How many calls a second AWS lets an account make in a Region, if the operation has a quota of its own.
    pub calls_per_second: Option<u32>,
    /// Its place among all operations, by which its calls are counted.
    pub number: usize,
    /// The storage priority that its service declares. [`StoragePriority::of`] returns the effective one.
    pub priority: Option<StoragePriority>,
    /// Whether its service declares it a long read.
    pub is_long_read: bool,
}

/// How much free space a change needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoragePriority {
    /// It may not use any reserve.
    Ordinary,
    /// It ends access or frees space, and may use the reserves of etcd and of the disk.
    Withdrawal,
    /// It cancels a scheduled deletion, and is attempted as long as the store accepts writes.
    Cancellation,
}

/// What the audit records of an answer (CloudTrail User Guide, responseElements).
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
    /// What the operation noted before its commit.
    Noted,
}

/// What an operation does, as the audit sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditClass {
    /// Reads metadata.
    Read,
    /// Uses a key.
    Cryptographic,
    /// Gives out credentials. Nothing is stored, but CloudTrail counts it among changes, as of users' sessions.
    Issue,
    /// Changes state: its record is committed with the change.
    Mutation,
}

impl AuditClass {
    /// CloudTrail's readOnly.
    pub fn is_read_only(self) -> bool {
        match self {
            Self::Read | Self::Cryptographic => true,
            Self::Issue | Self::Mutation => false,
        }
    }
}

/// On what an operation's permission is decided.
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
    /// An alias, and the key or keys it names before and after.
    AliasAndKeys,
    /// A grant, which itself says who may.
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
    /// A role to be assumed by whoever has a token for it: requests are not signed.
    RoleForToken,
}

impl ResourceKind {
    /// Whether its keys may be other accounts': KMS Developer Guide, "Allowing users in other accounts to use a KMS
    /// key".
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
