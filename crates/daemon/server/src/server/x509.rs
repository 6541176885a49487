//! The fields of a certificate that decide whether TLS clients accept it.

use std::net::IpAddr;

use rustls::pki_types::{CertificateDer, ServerName};
use strongroom_base::UnixMillis;
use strongroom_crypto::certificate::Certificate as Signed;
use webpki::EndEntityCert;
use x509_cert::TbsCertificate;
use x509_cert::der::Decode as _;
use x509_cert::der::oid::db::{rfc5280, rfc5912};
use x509_cert::ext::pkix::constraints::name::GeneralSubtrees;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{ExtendedKeyUsage, NameConstraints, SubjectAltName};
use x509_cert::time::Time;

/// A parsed certificate. Names are host names in lower case, or IP addresses.
pub struct Parsed {
    der: CertificateDer<'static>,
    certificate: x509_cert::Certificate,
}

impl Parsed {
    /// Returns `None` if `der` is malformed.
    pub fn new(der: &CertificateDer<'static>) -> Option<Self> {
        Some(Self {
            certificate: x509_cert::Certificate::from_der(der).ok()?,
            der: der.clone(),
        })
    }

    /// Returns its encoding.
    pub fn der(&self) -> &CertificateDer<'static> {
        &self.der
    }

    /// Returns the subject, as RFC 4514 writes it.
    pub fn subject(&self) -> String {
        self.fields().subject().to_string()
    }

    /// Returns the subject's public key, without its algorithm.
    pub fn public_key(&self) -> &[u8] {
        let info = self.fields().subject_public_key_info();
        info.subject_public_key.raw_bytes()
    }

    /// Returns notBefore.
    pub fn start(&self) -> UnixMillis {
        millis(self.fields().validity().not_before)
    }

    /// Returns notAfter.
    pub fn end(&self) -> UnixMillis {
        millis(self.fields().validity().not_after)
    }

    /// Returns the subject alternative names.
    pub fn names(&self) -> Vec<String> {
        let extension = self.fields().get_extension::<SubjectAltName>();
        let names = extension.into_iter().flatten().flat_map(|(_, all)| all.0);
        let names = names.filter_map(|name| match name {
            GeneralName::DnsName(host) => Some(host.as_str().to_ascii_lowercase()),
            GeneralName::IpAddress(octets) => address(octets.as_bytes()),
            _ => None,
        });
        names.collect()
    }

    /// Returns the hosts and the network addresses in a CA's permitted subtrees.
    pub fn permitted_names(&self) -> Vec<String> {
        let subtrees = self.constraints().and_then(|all| all.permitted_subtrees);
        let subtrees = subtrees.into_iter().flatten();
        let names = subtrees.filter_map(|subtree| match subtree.base {
            GeneralName::DnsName(host) => Some(host.as_str().to_ascii_lowercase()),
            GeneralName::IpAddress(range) => address(network_and_mask(range.as_bytes()).0),
            _ => None,
        });
        names.collect()
    }

    /// Returns whether a CA's name constraints allow `name` (RFC 5280 §4.2.1.10).
    pub fn permits(&self, name: &str) -> bool {
        let matches = |subtrees: Option<GeneralSubtrees>| -> Vec<bool> {
            let subtrees = subtrees.into_iter().flatten();
            subtrees
                .filter_map(|subtree| is_within(name, &subtree.base))
                .collect()
        };
        self.constraints().is_none_or(|constraints| {
            let permitted = matches(constraints.permitted_subtrees);
            (permitted.is_empty() || permitted.contains(&true))
                && !matches(constraints.excluded_subtrees).contains(&true)
        })
    }

    /// Returns whether `issuer` issued this certificate. This is a diagnosis, not a decision of
    /// trust: with an unusual algorithm, only the names are compared.
    pub fn is_issued_by(&self, issuer: &Self) -> bool {
        let is_usual = matches!(
            self.certificate.signature_algorithm().oid,
            rfc5912::SHA_256_WITH_RSA_ENCRYPTION
                | rfc5912::SHA_384_WITH_RSA_ENCRYPTION
                | rfc5912::SHA_512_WITH_RSA_ENCRYPTION
                | rfc5912::ECDSA_WITH_SHA_256
                | rfc5912::ECDSA_WITH_SHA_384
                | rfc5912::ECDSA_WITH_SHA_512
        );
        let is_named = self.fields().issuer().to_string() == issuer.subject();
        match (Signed::read(&self.der), Signed::read(&issuer.der)) {
            (Ok(own), Ok(issuer)) if is_named && is_usual && issuer.has_usual_key() => {
                own.is_signed_by(&issuer)
            }
            _ => is_named,
        }
    }

    /// Returns whether it lists `name`, or a wildcard for it.
    pub fn covers(&self, name: &str) -> bool {
        match (
            EndEntityCert::try_from(&self.der),
            ServerName::try_from(name),
        ) {
            (Ok(own), Ok(name)) => own.verify_is_valid_for_subject_name(&name).is_ok(),
            _ => self.names().iter().any(|listed| listed == name),
        }
    }

    /// Returns whether the extended key usage allows serverAuth. RFC 5280 §4.2.1.12: without the
    /// extension, any purpose is allowed.
    pub(super) fn allows_server_auth(&self) -> bool {
        let Ok(Some((_, usages))) = self.fields().get_extension::<ExtendedKeyUsage>() else {
            return true;
        };
        usages.0.contains(&rfc5280::ID_KP_SERVER_AUTH)
            || usages.0.contains(&rfc5280::ANY_EXTENDED_KEY_USAGE)
    }

    fn constraints(&self) -> Option<NameConstraints> {
        let (_, constraints) = self.fields().get_extension::<NameConstraints>().ok()??;
        Some(constraints)
    }

    fn fields(&self) -> &TbsCertificate {
        self.certificate.tbs_certificate()
    }
}

/// Returns whether `name` lies in the subtree `base`, or `None` if `base` constrains another form
/// of name.
fn is_within(name: &str, base: &GeneralName) -> Option<bool> {
    match (name.parse::<IpAddr>(), base) {
        (Err(_), GeneralName::DnsName(domain)) => {
            let domain = domain.as_str().to_ascii_lowercase();
            let is_suffix = domain.is_empty() || domain.starts_with('.');
            let labels = name.strip_suffix(&domain);
            Some(labels.is_some_and(|rest| is_suffix || rest.is_empty() || rest.ends_with('.')))
        }
        (Ok(address), GeneralName::IpAddress(range)) => {
            let octets = match address {
                IpAddr::V4(address) => address.octets().to_vec(),
                IpAddr::V6(address) => address.octets().to_vec(),
            };
            let (network, mask) = network_and_mask(range.as_bytes());
            let mut all = octets.iter().zip(network).zip(mask);
            let is_inside = all.all(|((own, network), mask)| (own ^ network) & mask == 0);
            Some(is_inside && octets.len() == network.len())
        }
        _ => None,
    }
}

fn network_and_mask(range: &[u8]) -> (&[u8], &[u8]) {
    range.split_at(range.len() / 2)
}

fn address(octets: &[u8]) -> Option<String> {
    let address = <[u8; 4]>::try_from(octets).map(IpAddr::from);
    let address = address.or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from));
    Some(address.ok()?.to_string())
}

fn millis(time: Time) -> UnixMillis {
    UnixMillis(i64::try_from(time.to_unix_duration().as_millis()).unwrap_or(i64::MAX))
}
