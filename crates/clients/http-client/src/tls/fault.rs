//! The usual causes of a failed TLS handshake, in the terms of an operator.

use std::fmt;
use std::io::{self, ErrorKind};

use rustls::pki_types::UnixTime;
use rustls::{CertificateError, Error, InvalidMessage};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;

use super::trusted::is_authority;

/// How many of a certificate's names are shown, and how much of each.
const NAMES_MAX: usize = 8;
const NAME_CHARACTERS_MAX: usize = 253;

/// Why a handshake with a server failed.
#[derive(Debug)]
pub enum TlsFault {
    /// The server answered in another protocol.
    NotTls,
    /// The server closed the connection.
    Closed,
    /// No trusted CA has issued the certificate.
    Untrusted,
    /// The certificate is valid only for these names and addresses.
    OtherNames(Vec<String>),
    /// A certificate of the chain expired at this time.
    Expired(UnixMillis),
    /// A certificate of the chain becomes valid at this time.
    NotYetValid(UnixMillis),
}

impl TlsFault {
    /// Classifies the error of a handshake. Returns `None` for rarer causes.
    pub fn of(error: &io::Error) -> Option<Self> {
        if matches!(
            error.kind(),
            ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset
        ) {
            return Some(Self::Closed);
        }
        match error.get_ref()?.downcast_ref::<Error>()? {
            Error::InvalidMessage(InvalidMessage::InvalidContentType) => Some(Self::NotTls),
            error if is_authority(error) => Some(Self::Untrusted),
            Error::InvalidCertificate(error) => Self::of_certificate(error),
            _ => None,
        }
    }

    fn of_certificate(error: &CertificateError) -> Option<Self> {
        Some(match error {
            // A CA that was created again under the same name gives a bad signature.
            CertificateError::UnknownIssuer | CertificateError::BadSignature => Self::Untrusted,
            CertificateError::NotValidForNameContext { presented, .. } => {
                let names = presented.iter().take(NAMES_MAX);
                Self::OtherNames(names.map(String::as_str).map(bare_name).collect())
            }
            CertificateError::ExpiredContext { not_after, .. } => Self::Expired(millis(*not_after)),
            CertificateError::NotValidYetContext { not_before, .. } => {
                Self::NotYetValid(millis(*not_before))
            }
            _ => return None,
        })
    }
}

impl fmt::Display for TlsFault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SUBJECT: &str = "the server's certificate";
        match self {
            Self::NotTls => out.write_str("this port does not use TLS"),
            Self::Closed => out.write_str("the server closed the connection during the handshake"),
            Self::Untrusted => write!(out, "{SUBJECT} was not issued by a trusted CA"),
            Self::OtherNames(names) if names.is_empty() => {
                write!(out, "{SUBJECT} names no host in its subjectAltName")
            }
            Self::OtherNames(names) => {
                write!(out, "{SUBJECT} is for another name: {}", names.join(", "))
            }
            Self::Expired(time) => write!(out, "{SUBJECT} expired at {}", iso8601(*time)),
            Self::NotYetValid(time) => {
                write!(out, "{SUBJECT} is not valid before {}", iso8601(*time))
            }
        }
    }
}

/// webpki presents names as `DnsName("example.com")` and `IpAddress(192.0.2.1)`.
fn bare_name(presented: &str) -> String {
    let name = presented
        .split_once('(')
        .map_or(presented, |(_, name)| name);
    let characters = name.trim_matches(['"', ')']).chars();
    characters
        .filter(char::is_ascii_graphic)
        .take(NAME_CHARACTERS_MAX)
        .collect()
}

fn millis(time: UnixTime) -> UnixMillis {
    UnixMillis(i64::try_from(time.as_secs().saturating_mul(1000)).unwrap_or(i64::MAX))
}
