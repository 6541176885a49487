//! Derives the connection settings for clients: a URL that matches the endpoint's certificate, and
//! the CA to trust.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use rustls::pki_types::CertificateDer;
use webpki::EndEntityCert;

use crate::http::tls::Certificate;
use crate::server::notices::ClientSettings;
use crate::server::tls_review::{CA_FILE, Review};
use crate::server::x509::Parsed;

/// Returns the connection settings for the endpoint at `address`, which uses TLS if there is a
/// `certificate`.
pub fn for_clients(address: SocketAddr, certificate: Option<&Certificate>) -> ClientSettings {
    let port = address.port();
    let place = match address.ip() {
        ip if ip.is_unspecified() => format!("{}:{port}", host_name()),
        _ => address.to_string(),
    };
    let Some(certificate) = certificate else {
        return ClientSettings {
            endpoint: format!("http://{place}"),
            ca: None,
        };
    };
    let (chain, [file, _]) = (certificate.shown(), certificate.files());
    let name = chain.first().and_then(|own| name_in(own, address.ip()));
    let place = name.map_or(place, |name| format!("{name}:{port}"));
    // Prefer the CA's own file to the chain's file, because only the CA's file can announce a new
    // CA to clients before the chain uses it.
    let ca = match Review::leads_to_ca(file, &chain) {
        true => Some(absolute(&file.with_file_name(CA_FILE))),
        false => chain.last().is_some_and(is_root).then(|| absolute(file)),
    };
    ClientSettings {
        endpoint: format!("https://{place}"),
        ca,
    }
}

/// Returns the root of the current chain in DER, if the chain includes it.
pub fn root_of(certificate: &Certificate) -> Option<Vec<u8>> {
    let root = certificate.shown().pop().filter(is_root)?;
    Some(root.to_vec())
}

/// Returns the host for the certificate's first name without a wildcard, or `None` if the
/// certificate is valid for `address` itself. An IP address counts only if the listener has them all.
fn name_in(certificate: &CertificateDer<'static>, address: IpAddr) -> Option<String> {
    let certificate = Parsed::new(certificate).filter(|it| !it.covers(&address.to_string()))?;
    let mut names = certificate.names().into_iter();
    names.find_map(|name| match name.parse::<IpAddr>() {
        Ok(_) if !address.is_unspecified() => None,
        Ok(IpAddr::V6(_)) => address.is_ipv6().then(|| format!("[{name}]")),
        Ok(IpAddr::V4(_)) | Err(_) => Some(name).filter(|name| !name.starts_with('*')),
    })
}

/// Returns whether the certificate is self-issued, which means that its issuer equals its subject.
fn is_root(certificate: &CertificateDer<'_>) -> bool {
    let read = EndEntityCert::try_from(certificate);
    read.is_ok_and(|certificate| certificate.issuer() == certificate.subject())
}

fn absolute(path: &Path) -> String {
    let absolute = std::path::absolute(path);
    let path = absolute.as_deref().unwrap_or(path);
    path.display().to_string()
}

fn host_name() -> String {
    let uname = rustix::system::uname();
    uname.nodename().to_string_lossy().into_owned()
}
