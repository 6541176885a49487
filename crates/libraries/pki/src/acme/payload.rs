//! The payloads of ACME requests. Unknown members are ignored, as RFC 8555 §7.3 requires.

use strongroom_aws::acm_pca::RevocationReason;
use strongroom_aws::json::Json;
use strongroom_base::network::Network;

use super::identifier::is_host_name;
use super::jwk::Jwk;
use super::jws::{Jws, Signer};
use super::problem::{Problem, ProblemType};
use super::renewal::CertificateId;
use super::{bytes, object, text};
use crate::csr::Csr;
use crate::{crl, names};

/// The maximum number of names in an order.
pub const NAMES_MAX: usize = 100;
/// The maximum number of contacts of an account.
pub const CONTACTS_MAX: usize = 10;
const CONTACT_BYTES_MAX: usize = 320;

const PAYLOAD: &str = "The payload";

/// A request to create or update an account (§7.3).
pub struct Account {
    /// The contact URLs, if the request has the member.
    pub contacts: Option<Vec<String>>,
    /// Whether the request only looks up the account of its key.
    pub only_return_existing: bool,
    /// Whether the request deactivates the account.
    pub deactivates: bool,
    /// The external account binding.
    pub binding: Option<Jws>,
}

/// A new order (§7.4).
pub struct Order {
    /// Its distinct identifiers: DNS names in lowercase, and addresses as RFC 5952 writes them.
    pub names: Vec<String>,
    /// The well-formed identifier of the certificate that it replaces (RFC 9773 §5).
    pub replaces: Option<String>,
}

/// Parses a request to create an account.
///
/// # Errors
/// `malformed`, `invalidContact` or `unsupportedContact`.
pub fn account(payload: &[u8]) -> Result<Account, Problem> {
    let json = object(payload, PAYLOAD)?;
    let binding = member(&json, "externalAccountBinding").map(Jws::of);
    Ok(Account {
        binding: binding.transpose()?,
        ..account_update(payload)?
    })
}

/// Parses a request to update an account, which has no binding.
///
/// # Errors
/// As [`account`].
pub fn account_update(payload: &[u8]) -> Result<Account, Problem> {
    let json = object(payload, PAYLOAD)?;
    let contacts = match member(&json, "contact") {
        None => None,
        Some(Json::Array(urls)) if urls.len() <= CONTACTS_MAX => {
            Some(urls.iter().map(contact).collect::<Result<_, _>>()?)
        }
        Some(_) => {
            let detail = format!("\"contact\" must be a list of at most {CONTACTS_MAX} URLs.");
            return Err(Problem::new(ProblemType::InvalidContact, detail));
        }
    };
    Ok(Account {
        contacts,
        only_return_existing: matches!(json.get("onlyReturnExisting"), Some(Json::Bool(true))),
        deactivates: text(&json, "status") == Ok("deactivated"),
        binding: None,
    })
}

/// Parses a new order.
///
/// # Errors
/// `malformed`, `unsupportedIdentifier` or `rejectedIdentifier`.
pub fn order(payload: &[u8]) -> Result<Order, Problem> {
    let json = object(payload, PAYLOAD)?;
    let is_set = |name: &&str| member(&json, name).is_some() && text(&json, name) != Ok("");
    if let Some(name) = ["notBefore", "notAfter", "profile"]
        .into_iter()
        .find(is_set)
    {
        return Err(Problem::malformed(format!("\"{name}\" is not supported.")));
    }
    let identifiers = match json.get("identifiers") {
        Some(Json::Array(list)) if (1..=NAMES_MAX).contains(&list.len()) => list,
        _ => {
            let detail = format!("An order must have 1 to {NAMES_MAX} identifiers.");
            return Err(Problem::malformed(detail));
        }
    };
    let mut hosts = Vec::new();
    for identifier in identifiers {
        let host = host(identifier)?;
        if !hosts.contains(&host) {
            hosts.push(host);
        }
    }
    let replaces = match is_set(&"replaces") {
        true => Some(text(&json, "replaces")?),
        false => None,
    };
    replaces.map(CertificateId::parse).transpose()?;
    Ok(Order {
        names: hosts,
        replaces: replaces.map(str::to_owned),
    })
}

/// Returns the verified CSR of a request to finalize an order (§7.4).
///
/// # Errors
/// `malformed` or `badCSR`.
pub fn finalization(payload: &[u8]) -> Result<Csr, Problem> {
    Ok(Csr::from_der(&bytes(&object(payload, PAYLOAD)?, "csr")?)?)
}

/// Checks a request to deactivate an authorization (§7.5.2).
///
/// # Errors
/// `malformed`.
pub fn deactivation(payload: &[u8]) -> Result<(), Problem> {
    match text(&object(payload, PAYLOAD)?, "status")? {
        "deactivated" => Ok(()),
        _ => Err(Problem::malformed("\"status\" must be \"deactivated\".")),
    }
}

/// Returns the DER certificate and the reason of a revocation request (§7.6).
///
/// # Errors
/// `malformed` or `badRevocationReason`.
pub fn revocation(payload: &[u8]) -> Result<(Vec<u8>, RevocationReason), Problem> {
    let json = object(payload, PAYLOAD)?;
    let reason = match member(&json, "reason") {
        None => Some(RevocationReason::Unspecified),
        Some(Json::Number(code)) => code.parse().ok().and_then(crl::reason),
        Some(_) => None,
    };
    let detail = "The reason must be one of 0, 1, 2, 3, 4, 5, 9 and 10.";
    let reason = reason.ok_or_else(|| Problem::new(ProblemType::BadRevocationReason, detail))?;
    Ok((bytes(&json, "certificate")?, reason))
}

/// Verifies a request to `url` that replaces `old_key` of the account at `account_url` (§7.3.5),
/// and returns the new key.
///
/// # Errors
/// `malformed`, `badPublicKey` or `badSignatureAlgorithm`.
pub fn key_change(
    payload: &[u8],
    url: &str,
    account_url: &str,
    old_key: &Jwk,
) -> Result<Jwk, Problem> {
    let inner = Jws::parse(payload)?;
    let Signer::Key(new_key) = &inner.signer else {
        return Err(Problem::malformed("The inner JWS must have \"jwk\"."));
    };
    let json = object(inner.verify(new_key)?, PAYLOAD)?;
    let named_key = json.get("oldKey").map(Jwk::of).transpose()?;
    let is_consistent = inner.url == url
        && inner.nonce.is_none()
        && text(&json, "account")? == account_url
        && named_key.as_ref() == Some(old_key);
    match is_consistent {
        true => Ok(new_key.clone()),
        false => Err(Problem::malformed(
            "The inner JWS must have no nonce, and name this URL, this account and its key.",
        )),
    }
}

fn member<'j, 't>(json: &'j Json<'t>, name: &str) -> Option<&'j Json<'t>> {
    json.get(name).filter(|value| !matches!(value, Json::Null))
}

fn contact(url: &Json<'_>) -> Result<String, Problem> {
    let address = match url {
        Json::String(url) => url.strip_prefix("mailto:"),
        _ => None,
    };
    let detail = "A contact must be a mailto: URL.";
    let address = address.ok_or_else(|| Problem::new(ProblemType::UnsupportedContact, detail))?;
    let is_valid = address.len() <= CONTACT_BYTES_MAX
        && (address.bytes()).all(|byte| byte.is_ascii_graphic() && !b",?".contains(&byte))
        && (address.rsplit_once('@'))
            .is_some_and(|(user, host)| !user.is_empty() && names::is_dns_name(host));
    match is_valid {
        true => Ok(format!("mailto:{address}")),
        false => Err(Problem::new(
            ProblemType::InvalidContact,
            "A contact must contain exactly one email address.",
        )),
    }
}

fn host(identifier: &Json<'_>) -> Result<String, Problem> {
    let rejected = |detail: &str| Problem::new(ProblemType::RejectedIdentifier, detail);
    let kind = text(identifier, "type")?;
    if !matches!(kind, "dns" | "ip") {
        let detail = "Only identifiers of type \"dns\" and \"ip\" are supported.";
        return Err(Problem::new(ProblemType::UnsupportedIdentifier, detail));
    }
    let value = text(identifier, "value")?.to_ascii_lowercase();
    match (
        kind,
        Network::parse(&value).filter(|_| !value.contains('/')),
    ) {
        ("ip", Some(address)) => Ok(address.to_string()),
        ("ip", None) => Err(rejected(
            "An identifier of type \"ip\" is not one IPv4 or IPv6 address, or is IPv4-mapped.",
        )),
        (_, Some(_)) => Err(rejected(
            "An IP address must have the type \"ip\". Use a client that supports RFC 8738.",
        )),
        (_, None) if is_host_name(&value) => Ok(value),
        (_, None) => Err(rejected(
            "An identifier is not a DNS name. Write international names in Punycode.",
        )),
    }
}
