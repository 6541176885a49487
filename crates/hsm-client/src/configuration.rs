//! Which clusters an application may use: a TOML file that the service writes for a development server, and an operator for
//! others.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Deserialize;
use strongroom_base::{FileFault, input};

use crate::{Identity, files};

/// Names the file with the clusters.
pub const PATH_VARIABLE: &str = "STRONGROOM_PKCS11";
/// The file where nothing names one.
const USUAL_FILE: &str = "/etc/strongroom/pkcs11.toml";
/// The port of an address that names none, as in AWS CloudHSM.
const DEFAULT_PORT: u16 = 2223;
/// The most clusters that a file may name.
const CLUSTERS_MAX: usize = 64;
/// The most HSMs of a cluster, as AWS has them.
const ENDPOINTS_MAX: usize = 28;

/// The clusters of a file, in its order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    /// Each is a slot.
    pub clusters: Vec<Cluster>,
}

/// Where a cluster is, and how it is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// Its name, which applications see as that of the token.
    pub name: String,
    /// What the service calls it, if it told: `cluster-…`.
    pub id: Option<String>,
    /// Its HSMs, one at least.
    pub endpoints: Vec<Endpoint>,
    /// How they prove that they are the right ones.
    pub trust: Trust,
    /// What the application shows them, where they ask.
    pub identity: Option<Identity>,
    /// Whether keys are made and used only while two HSMs answer.
    pub availability_check: bool,
}

impl Cluster {
    /// Whether `text` has the form of a cluster id (AWS CloudHSM API, ClusterId).
    pub fn is_id(text: &str) -> bool {
        let is_base32 = |byte: u8| byte.is_ascii_alphabetic() || matches!(byte, b'2'..=b'7');
        text.strip_prefix("cluster-")
            .is_some_and(|rest| (11..=16).contains(&rest.len()) && rest.bytes().all(is_base32))
    }
}

/// Where an HSM listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// At a socket of this machine, or at any of those in a folder, whose names end in `.sock`.
    Socket(PathBuf),
    /// On another machine.
    Address {
        /// `HOST:PORT`.
        address: String,
        /// The id of the cluster, by which a server with several knows which is meant.
        cluster: Option<String>,
    },
}

impl Endpoint {
    /// Normalizes `HOST` or `HOST:PORT` to `HOST:PORT`. An error describes the expected input.
    pub fn parse_address(text: &str) -> Result<String, &'static str> {
        input::address::remote(text, Some(DEFAULT_PORT))
    }
}

/// What tells the right HSMs from others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trust {
    /// SHA-256 of their public key, a DER SubjectPublicKeyInfo.
    PinnedKey([u8; 32]),
    /// The DER certificate of the authority that signed the cluster's.
    Ca(Arc<[u8]>),
    /// They listen as the user that the application runs as: a development server, which has a key only once it is used.
    SameUser,
}

/// Why a file says nothing.
#[derive(Debug)]
pub enum ConfigurationError {
    /// It, or one that it names, cannot be used.
    File(FileFault),
    /// An address of the named cluster is not in the expected form.
    Address(String, &'static str),
    /// A path of the named cluster cannot be resolved.
    Path(String, &'static str),
    /// A key is not 64 hexadecimal digits.
    Key(String),
    /// Of a certificate and its private key, one is missing.
    Identity(String),
    /// A cluster has no HSM, or too many.
    Endpoints(String),
    /// Whoever answers at an address could be anybody.
    Unproven(String),
    /// There are more clusters than an application may have.
    TooMany,
}

impl fmt::Display for ConfigurationError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(fault) => fault.fmt(out),
            Self::Address(name, expected) => write!(
                out,
                "an address of cluster {name} is invalid: expected {expected}"
            ),
            Self::Path(name, reason) => {
                write!(out, "a path of cluster {name} is invalid: {reason}")
            }
            Self::Key(name) => write!(
                out,
                "the key of cluster {name} must be 64 hexadecimal digits: SHA-256 of its public key"
            ),
            Self::Identity(name) => write!(
                out,
                "cluster {name} needs client_certificate and client_key together"
            ),
            Self::Endpoints(name) => write!(
                out,
                "cluster {name} must have a socket, sockets or an address, for {ENDPOINTS_MAX} HSMs at most"
            ),
            Self::Unproven(name) => write!(
                out,
                "cluster {name} has an address, and needs key or ca to be known by"
            ),
            Self::TooMany => write!(out, "there may be {CLUSTERS_MAX} clusters at most"),
        }
    }
}

impl std::error::Error for ConfigurationError {}

impl From<FileFault> for ConfigurationError {
    fn from(fault: FileFault) -> Self {
        Self::File(fault)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    #[serde(default)]
    cluster: Vec<WrittenCluster>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenCluster {
    name: String,
    id: Option<String>,
    socket: Option<PathBuf>,
    #[serde(default)]
    sockets: Vec<PathBuf>,
    address: Option<OneOrMore>,
    key: Option<String>,
    ca: Option<PathBuf>,
    client_certificate: Option<PathBuf>,
    client_key: Option<PathBuf>,
    #[serde(default)]
    availability_check: bool,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum OneOrMore {
    One(String),
    More(Vec<String>),
}

impl WrittenCluster {
    /// The cluster, whose files lie in `folder` unless they say where.
    fn read(self, folder: &Path) -> Result<Cluster, ConfigurationError> {
        let addresses = match self.address {
            None => Vec::new(),
            Some(OneOrMore::One(address)) => vec![address],
            Some(OneOrMore::More(addresses)) => addresses,
        };
        let has_address = !addresses.is_empty();
        let sockets = self.socket.into_iter().chain(self.sockets);
        let resolve = |path: &Path| {
            input::path::configured(folder, path)
                .map_err(|reason| ConfigurationError::Path(self.name.clone(), reason))
        };
        let sockets = sockets.map(|socket| resolve(&socket).map(Endpoint::Socket));
        let id = self.id.as_deref().map(|id| input::trim(id).to_owned());
        let addresses = addresses.iter().map(|address| {
            let address = Endpoint::parse_address(address)
                .map_err(|expected| ConfigurationError::Address(self.name.clone(), expected))?;
            let cluster = id.clone();
            Ok(Endpoint::Address { address, cluster })
        });
        let endpoints = sockets.chain(addresses).collect::<Result<Vec<_>, _>>()?;
        if !(1..=ENDPOINTS_MAX).contains(&endpoints.len()) {
            return Err(ConfigurationError::Endpoints(self.name));
        }
        let identity = match (&self.client_certificate, &self.client_key) {
            (None, None) => None,
            (Some(certificate), Some(key)) => {
                let (certificate, key) = (resolve(certificate)?, resolve(key)?);
                Some(Identity::read(&certificate, &key)?)
            }
            _ => return Err(ConfigurationError::Identity(self.name)),
        };
        let trust = match (&self.key, &self.ca) {
            // The key says more.
            (Some(key), _) => {
                let key = input::hex(key).and_then(|key| key.try_into().ok());
                Trust::PinnedKey(key.ok_or_else(|| ConfigurationError::Key(self.name.clone()))?)
            }
            (None, Some(file)) => Trust::Ca(authority(&resolve(file)?)?),
            (None, None) if has_address => return Err(ConfigurationError::Unproven(self.name)),
            (None, None) => Trust::SameUser,
        };
        Ok(Cluster {
            name: self.name,
            id,
            endpoints,
            trust,
            identity,
            availability_check: self.availability_check,
        })
    }
}

fn authority(path: &Path) -> Result<Arc<[u8]>, FileFault> {
    let certificates = files::certificates(path)?;
    let first = certificates.first().map(AsRef::as_ref);
    Ok(first.unwrap_or_default().into())
}

impl Configuration {
    /// The file that an application reads: the one that [`PATH_VARIABLE`] names, or that of the machine.
    pub fn default_path() -> PathBuf {
        let named = std::env::var_os(PATH_VARIABLE);
        let path = named.map_or_else(|| USUAL_FILE.into(), PathBuf::from);
        // A path that cannot be resolved is reported when it is opened.
        input::path::configured(Path::new(""), &path).unwrap_or(path)
    }

    /// Reads the file at `path`. Files that it names without a folder lie beside it.
    ///
    /// # Errors
    /// [`ConfigurationError`], as it says.
    pub fn read(path: &Path) -> Result<Self, ConfigurationError> {
        Self::parse(path, files::text(path)?.expose())
    }

    /// Parses `text` as the content of the file at `path`.
    ///
    /// # Errors
    /// [`ConfigurationError`] if the text is invalid, or a file that it names cannot be used.
    pub fn parse(path: &Path, text: &str) -> Result<Self, ConfigurationError> {
        let written: Written = files::toml(path, text)?;
        if written.cluster.len() > CLUSTERS_MAX {
            return Err(ConfigurationError::TooMany);
        }
        let folder = path.parent().unwrap_or(Path::new("."));
        let clusters = written.cluster.into_iter();
        let clusters = clusters.map(|cluster| cluster.read(folder));
        Ok(Self {
            clusters: clusters.collect::<Result<_, _>>()?,
        })
    }
}

#[cfg(test)]
mod tests;
