//! The stored form of ACME endpoints and of their domains, bindings, accounts and orders.

use minicbor::{Decode, Encode};
use strongroom_core::storage::records::{Millis, SecretBytes, TagRecord, records};
use strongroom_store::Table;

use crate::acm_pca::queries::Keyed;
use crate::acm_pca::records::ResourceName;

/// An ACME endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct EndpointRecord {
    /// Its name.
    #[n(0)]
    pub name: ResourceName,
    /// The CA that issues, in the same account and Region.
    #[n(1)]
    pub authority: ResourceName,
    /// The creation time.
    #[n(2)]
    pub created: Millis,
    /// The time of the last update.
    #[n(3)]
    pub updated: Millis,
    /// Whether accounts need a contact.
    #[n(4)]
    pub requires_contact: bool,
    /// The AllowedKeyAlgorithms, as the API names them. Without them, any sound key is allowed.
    #[n(5)]
    pub key_algorithms: Option<Vec<String>>,
    /// The tags, in the order they were added.
    #[n(6)]
    pub tags: Vec<TagRecord>,
    /// The hash of the request that created it, if that had an idempotency token.
    #[cbor(n(7), with = "minicbor::bytes")]
    pub request: Option<[u8; 32]>,
    /// The ids of the CAs that it issued from before, the latest first.
    #[n(8)]
    pub former_authorities: Option<Vec<String>>,
}

/// A domain that an endpoint issues for.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DomainRecord {
    /// The endpoint.
    #[n(0)]
    pub endpoint: ResourceName,
    /// A UUID that is derived from the endpoint and the domain.
    #[n(1)]
    pub id: String,
    /// The domain in lowercase, or a network in its canonical form.
    #[n(2)]
    pub domain: String,
    /// The names that it covers.
    #[n(3)]
    pub scope: ScopeRecord,
    /// The creation time.
    #[n(4)]
    pub created: Millis,
    /// The time of the last update.
    #[n(5)]
    pub updated: Millis,
    /// The tags, in the order they were added.
    #[n(6)]
    pub tags: Vec<TagRecord>,
    /// The hash of the request that created it, if that had an idempotency token.
    #[cbor(n(7), with = "minicbor::bytes")]
    pub request: Option<[u8; 32]>,
}

/// The names that a domain validation covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ScopeRecord {
    /// The domain itself.
    #[n(0)]
    pub exact: bool,
    /// Names below it, at any depth.
    #[n(1)]
    pub subdomains: bool,
    /// The wildcard directly below it, and with `subdomains` also deeper ones.
    #[n(2)]
    pub wildcards: bool,
}

/// An external account binding.
#[derive(Encode, Decode)]
pub(crate) struct BindingRecord {
    /// The endpoint.
    #[n(0)]
    pub endpoint: ResourceName,
    /// A UUID, which is also the key identifier.
    #[n(1)]
    pub id: String,
    /// The ARN of the role.
    #[n(2)]
    pub role_arn: String,
    /// The unique id of the role.
    #[n(3)]
    pub role_id: String,
    /// The MAC key.
    #[n(4)]
    pub mac_key: SecretBytes,
    /// The creation time.
    #[n(5)]
    pub created: Millis,
    /// When it expires.
    #[n(6)]
    pub expires: Option<Millis>,
    /// When it was revoked.
    #[n(7)]
    pub revoked: Option<Millis>,
    /// When an account was last registered with it.
    #[n(8)]
    pub last_used: Option<Millis>,
    /// The tags, in the order they were added.
    #[n(9)]
    pub tags: Vec<TagRecord>,
    /// The number of accounts that were registered with it, if any.
    #[n(10)]
    pub accounts: Option<usize>,
}

/// An ACME account.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AcmeAccountRecord {
    /// The endpoint.
    #[n(0)]
    pub endpoint: ResourceName,
    /// A UUID.
    #[n(1)]
    pub id: String,
    /// Its public key, as a canonical JWK.
    #[n(2)]
    pub key: String,
    /// Its status.
    #[n(3)]
    pub status: AccountStatus,
    /// The creation time.
    #[n(4)]
    pub created: Millis,
    /// The id of the binding that it was registered with.
    #[n(5)]
    pub binding: String,
    /// The unique id of that binding's role.
    #[n(6)]
    pub role_id: String,
    /// Its contact URLs.
    #[n(7)]
    pub contacts: Vec<String>,
}

/// The status of an ACME account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum AccountStatus {
    /// It can be used.
    #[n(1)]
    Valid,
    /// Its client closed it.
    #[n(2)]
    Deactivated,
    /// RevokeAcmeAccount closed it.
    #[n(3)]
    Revoked,
}

/// The index from an account key to its account.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AccountKeyRecord {
    /// The endpoint.
    #[n(0)]
    pub endpoint: ResourceName,
    /// The JWK thumbprint.
    #[n(1)]
    pub thumbprint: String,
    /// The id of the account.
    #[n(2)]
    pub account: String,
}

/// An ACME order.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct OrderRecord {
    /// The endpoint.
    #[n(0)]
    pub endpoint: ResourceName,
    /// A UUID.
    #[n(1)]
    pub id: String,
    /// The id of the account.
    #[n(2)]
    pub account: String,
    /// The DNS names and IP addresses, in their canonical form.
    #[n(3)]
    pub names: Vec<String>,
    /// When it expires.
    #[n(4)]
    pub expires: Millis,
    /// Whether the client deactivated one of its authorizations.
    #[n(5)]
    pub is_deactivated: bool,
    /// The serial number of its certificate.
    #[cbor(n(6), with = "minicbor::bytes")]
    pub serial: Option<[u8; 16]>,
    /// The identifier of the certificate that it replaces, as the client wrote it.
    #[n(7)]
    pub replaces: Option<String>,
}

records!(
    AccountKeyRecord,
    AcmeAccountRecord,
    BindingRecord,
    DomainRecord,
    EndpointRecord,
    OrderRecord
);

impl Keyed for EndpointRecord {
    const TABLE: Table = Table::AcmeEndpoints;

    fn components(&self) -> Vec<&[u8]> {
        self.name.parts()
    }
}

/// Stores each record under the id of its endpoint and one of its own fields.
macro_rules! under_endpoint {
    ($($record:ident: $table:ident by $field:ident;)+) => {$(
        impl Keyed for $record {
            const TABLE: Table = Table::$table;

            fn components(&self) -> Vec<&[u8]> {
                vec![self.endpoint.id.as_bytes(), self.$field.as_bytes()]
            }
        }
    )+};
}

under_endpoint! {
    AccountKeyRecord: AcmeAccountKeys by thumbprint;
    AcmeAccountRecord: AcmeAccounts by id;
    BindingRecord: AcmeBindings by id;
    DomainRecord: AcmeDomains by id;
}

impl Keyed for OrderRecord {
    const TABLE: Table = Table::AcmeOrders;

    fn components(&self) -> Vec<&[u8]> {
        vec![
            self.endpoint.id.as_bytes(),
            self.account.as_bytes(),
            self.id.as_bytes(),
        ]
    }
}

#[cfg(test)]
mod tests;
