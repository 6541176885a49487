//! The stored form of OpenID Connect identity providers, and of the keys fetched from them.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;

use super::{Millis, TagRecord, text};

/// A provider that an account created in IAM.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct OidcProviderRecord {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The host and path of its URL, as they appear in its ARN.
    #[n(1)]
    pub host: String,
    /// When it was created.
    #[n(2)]
    pub created: Millis,
    /// The accepted audiences of its tokens, in the order they were added.
    #[n(3)]
    pub client_ids: Vec<String>,
    /// The thumbprints of its certificates; nothing is verified with them.
    #[n(4)]
    pub thumbprints: Vec<String>,
    /// Its tags, in the order they were added.
    #[n(5)]
    pub tags: Vec<TagRecord>,
    /// Whether the account has deleted it. This tombstone hides a provider that the configuration
    /// still lists.
    #[n(6)]
    pub is_deleted: bool,
}

impl OidcProviderRecord {
    /// Adds a client id, unless it is already present.
    pub fn add_client_id(&mut self, id: &str) {
        if !self.client_ids.iter().any(|known| known == id) {
            self.client_ids.push(id.to_owned());
        }
    }
}

/// The last usable keys of a provider, which let the server restart while the provider is down.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct OidcKeySetRecord {
    /// A JWK set.
    #[n(0)]
    pub set: String,
    /// When a node last fetched the set, accurate to some hours. Only stores of version 5 or later
    /// have this field.
    #[n(1)]
    pub fetched: Option<Millis>,
}

/// The providers in the configuration of one node, as of its last start.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ConfiguredProvidersRecord {
    /// Their issuers.
    #[n(0)]
    pub issuers: BTreeSet<String>,
}

/// A provider that an operator has added for all accounts.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct AddedProviderRecord {
    /// The issuer, as its tokens write it.
    #[n(0)]
    pub issuer: String,
    /// The client IDs that its tokens may be issued to.
    #[n(1)]
    pub audiences: Vec<String>,
    /// The source of its keys.
    #[n(2)]
    pub keys: ProviderKeys,
}

/// The source of a provider's keys.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum ProviderKeys {
    /// This JWK set.
    #[n(0)]
    Set(#[n(0)] String),
    /// The metadata at this URL.
    #[n(1)]
    Discovery(#[n(0)] String),
}

#[cfg(test)]
mod tests;
