//! The URLs of an endpoint: `/acme/REGION/ACCOUNT/ID/RESOURCE`.

use crate::acm_pca::records::ResourceName;

/// A resource of an endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route<'p> {
    Directory,
    NewNonce,
    NewAccount,
    NewOrder,
    Revocation,
    KeyChange,
    /// An account, by id.
    Account(&'p str),
    /// The orders of an account, by its id.
    Orders(&'p str),
    /// An order, by id.
    Order(&'p str),
    /// The finalization of an order, by id.
    Finalization(&'p str),
    /// The authorization of one name of an order, by id and index.
    Authorization(&'p str, usize),
    /// A certificate, by serial number.
    Certificate(&'p str),
    /// The renewal information of a certificate, by its identifier (RFC 9773 §4.1).
    RenewalInfo(&'p str),
}

impl<'p> Route<'p> {
    /// Returns the endpoint and the resource that `path` names.
    pub fn parse(path: &'p str) -> Option<(ResourceName, Self)> {
        let segments: Vec<&str> = path.strip_prefix("/acme/")?.splitn(7, '/').collect();
        let (&[region, account, id], resource) = segments.split_first_chunk()?;
        let route = match *resource {
            ["directory"] => Self::Directory,
            ["new-nonce"] => Self::NewNonce,
            ["new-account"] => Self::NewAccount,
            ["new-order"] => Self::NewOrder,
            ["revoke-cert"] => Self::Revocation,
            ["key-change"] => Self::KeyChange,
            ["account", id] => Self::Account(id),
            ["account", id, "orders"] => Self::Orders(id),
            ["order", id] => Self::Order(id),
            ["order", id, "finalize"] => Self::Finalization(id),
            ["authorization", id, index] => Self::Authorization(id, index.parse().ok()?),
            ["certificate", serial] => Self::Certificate(serial),
            ["renewal-info", id] => Self::RenewalInfo(id),
            _ => return None,
        };
        let endpoint = ResourceName {
            account: account.parse().ok()?,
            region: region.parse().ok()?,
            id: id.to_owned(),
        };
        Some((endpoint, route))
    }
}
