//! The stored form of grants, of their indexes and of grant tokens.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, KeyId, Region};
use strongroom_crypto::digest::sha256;

use super::{Millis, Record, text};

/// The GrantId, which clients see as 64 hexadecimal digits.
pub type GrantId = [u8; 32];

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct GrantRecord {
    /// The account of the key.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region of the key.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[cbor(n(2), with = "text")]
    pub key: KeyId,
    #[cbor(n(3), with = "minicbor::bytes")]
    pub id: GrantId,
    /// When it was created.
    #[n(4)]
    pub created: Millis,
    /// The parameters that CreateGrant supplied.
    #[n(5)]
    pub terms: GrantTerms,
}

/// The parameters of a grant. Two requests with the same name and terms refer to the same grant.
///
/// The encoding of existing terms must never change, because the ids of named grants and the keys
/// of their index are derived from it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct GrantTerms {
    /// The account under which it was issued.
    #[cbor(n(0), with = "text")]
    pub issuer: AccountId,
    /// Its name, if it has one.
    #[n(1)]
    pub name: Option<String>,
    /// The grantee principal.
    #[n(2)]
    pub grantee: GrantParty,
    /// The principal that may retire the grant, in addition to its issuer.
    #[n(3)]
    pub retiring: Option<GrantParty>,
    /// The permitted operations, in the order of the request.
    #[n(4)]
    pub operations: Vec<GrantOperation>,
    /// The encryption context that requests must have, exactly.
    #[n(5)]
    pub context_equals: Option<BTreeMap<String, String>>,
    /// The encryption context that requests must include.
    #[n(6)]
    pub context_subset: Option<BTreeMap<String, String>>,
    /// The resource on whose behalf requests must be made.
    #[n(7)]
    pub source_arn: Option<String>,
}

impl GrantTerms {
    /// Returns the id of a named grant with these terms on the key `key_arn`, or `None` if the
    /// grant has no name.
    ///
    /// The id is deterministic. A repeated request gets the same id, whatever the order of its
    /// operations, and even after the grant has ended.
    pub fn id_on(&self, key_arn: &str) -> Option<GrantId> {
        self.name.as_ref()?;
        let mut terms = self.clone();
        terms.operations.sort_unstable();
        // The concatenation is unambiguous: no ARN contains the first byte of the encoded terms.
        Some(sha256(&[key_arn.as_bytes(), &terms.to_bytes()]))
    }
}

/// The grantee or the retiring principal of a grant.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum GrantParty {
    /// A principal without a unique id (a root or a federated user), by account and ARN. Grants
    /// that predate IAM also name users and roles in this way. Those principals did not exist then,
    /// so such grants match no caller.
    #[n(1)]
    Principal(#[cbor(n(0), with = "text")] AccountId, #[n(1)] String),
    /// An AWS service, by its service principal.
    #[n(2)]
    Service(#[n(0)] String),
    /// A user, a role or a role's session, by its account and unique id (`AIDA…`, `AROA…`, `AROA…:session`).
    #[n(3)]
    Identity(#[cbor(n(0), with = "text")] AccountId, #[n(1)] String),
}

impl GrantParty {
    /// Returns the name under which the indexes of grants list this principal. ARNs, service
    /// principals and unique ids cannot collide.
    pub fn index_name(&self) -> &str {
        match self {
            Self::Principal(_, name) | Self::Service(name) | Self::Identity(_, name) => name,
        }
    }

    /// Returns its account, or `None` for a service.
    pub fn account(&self) -> Option<&AccountId> {
        match self {
            Self::Principal(account, _) | Self::Identity(account, _) => Some(account),
            Self::Service(_) => None,
        }
    }
}

macro_rules! operations {
    ($($number:literal $operation:ident),* $(,)?) => {
        /// An operation that a grant permits, under its API name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
        #[cbor(index_only)]
        pub enum GrantOperation {
            $(#[doc = stringify!($operation)] #[n($number)] $operation),*
        }

        impl GrantOperation {
            /// Converts the operation to its API type.
            pub fn wire(self) -> strongroom_aws::kms::GrantOperation {
                match self {
                    $(Self::$operation => strongroom_aws::kms::GrantOperation::$operation),*
                }
            }
        }

        impl From<strongroom_aws::kms::GrantOperation> for GrantOperation {
            fn from(operation: strongroom_aws::kms::GrantOperation) -> Self {
                match operation {
                    $(strongroom_aws::kms::GrantOperation::$operation => Self::$operation),*
                }
            }
        }
    };
}

operations! {
    1 Decrypt,
    2 Encrypt,
    3 GenerateDataKey,
    4 GenerateDataKeyWithoutPlaintext,
    5 ReEncryptFrom,
    6 ReEncryptTo,
    7 Sign,
    8 Verify,
    9 GetPublicKey,
    10 CreateGrant,
    11 RetireGrant,
    12 DescribeKey,
    13 GenerateDataKeyPair,
    14 GenerateDataKeyPairWithoutPlaintext,
    15 GenerateMac,
    16 VerifyMac,
    17 DeriveSharedSecret,
    18 Encapsulate,
    19 Decapsulate,
}

/// Identifies a grant in a grant token and in the indexes by principal.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct GrantReference {
    /// The account of the key.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region of the key.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[cbor(n(2), with = "text")]
    pub key: KeyId,
    /// The grant.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub id: GrantId,
}

/// An entry in the index from a name and terms to a grant.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct NamedGrantRecord {
    /// The grant.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub id: GrantId,
}

/// The number of grants on a key. Once created, the record remains until the key is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct GrantCountRecord {
    /// At most 50,000.
    #[n(0)]
    pub grants: u32,
}
