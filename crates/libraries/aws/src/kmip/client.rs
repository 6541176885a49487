//! The gateway's socket, and how the gateway identifies a client on it.

use std::net::IpAddr;

use strongroom_base::hex;
use strongroom_base::id::{AccountId, Region};

/// The service through which KMIP clients use KMS keys.
pub const PRINCIPAL: &str = "kmip.amazonaws.com";
/// A request for this path gets status 200 while the server is ready, and otherwise 503.
pub const READY_PATH: &str = "/kmip/ready";
const SCHEME: &str = "Strongroom-Kmip";

/// Returns the `[[service]]` principal of the socket that serves the clients of `account`.
pub fn socket_principal(account: AccountId) -> String {
    format!("{account}.{PRINCIPAL}")
}

/// Returns the account that a socket serves, if `principal` belongs to a KMIP gateway.
pub fn socket_account(principal: &str) -> Option<AccountId> {
    principal
        .strip_suffix(PRINCIPAL)?
        .strip_suffix('.')?
        .parse()
        .ok()
}

/// A client that has proved possession of a certificate's key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Client {
    /// The SHA-256 digest of the certificate's DER encoding.
    pub fingerprint: [u8; 32],
    /// The Region of the listener.
    pub region: Region,
    /// The client's address.
    pub address: IpAddr,
}

impl Client {
    /// Returns the Authorization header of the client's calls.
    pub fn authorization(&self) -> String {
        let fingerprint = hex::encode(&self.fingerprint);
        format!("{SCHEME} {fingerprint} {} {}", self.region, self.address)
    }

    /// Parses the result of [`Self::authorization`].
    pub fn parse(header: &str) -> Option<Self> {
        let mut words = header
            .strip_prefix(SCHEME)?
            .strip_prefix(' ')?
            .splitn(3, ' ');
        Some(Self {
            fingerprint: hex::decode(words.next()?)?.try_into().ok()?,
            region: words.next()?.parse().ok()?,
            address: words.next()?.parse::<IpAddr>().ok()?.to_canonical(),
        })
    }
}
