//! The client configuration: a TOML file that lists the clusters an application may use. A
//! development server writes it, and an operator does for other servers.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Deserialize;
use strongroom_base::{FileFault, input};

use crate::label::{self, LABEL_BYTES_MAX, TokenLabel};
use crate::{Identity, files};

/// The environment variable that overrides the path of the configuration file.
pub const PATH_VARIABLE: &str = "STRONGROOM_PKCS11";
/// The default port, as in AWS CloudHSM.
const DEFAULT_PORT: u16 = 2223;
/// The maximum number of clusters in a file, and of slots, which the library lists without gaps.
const CLUSTERS_MAX: usize = 64;
/// The maximum number of HSMs per cluster, as in AWS CloudHSM.
const ENDPOINTS_MAX: usize = 28;

/// A validated configuration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    /// The clusters in file order. Each becomes a PKCS#11 slot.
    pub clusters: Vec<Cluster>,
}

/// The endpoints of a cluster, and how its HSMs are authenticated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// The name, which applications see in the slot's description.
    pub name: String,
    /// The PKCS#11 slot ID: the configured one, or else the position in the file, from 0.
    pub slot: u32,
    /// The token label.
    pub label: TokenLabel,
    /// The cluster id (`cluster-…`), if it is configured.
    pub id: Option<String>,
    /// The endpoints of its HSMs. There is at least one.
    pub endpoints: Vec<Endpoint>,
    /// How the client authenticates the HSMs.
    pub trust: Trust,
    /// The client certificate for mTLS.
    pub identity: Option<Identity>,
    /// Whether key commands require two reachable HSMs.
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

/// The location of an HSM.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Endpoint {
    /// A Unix socket, or a folder of sockets whose names end in `.sock`.
    Socket(PathBuf),
    /// A TCP address.
    Address {
        /// `HOST:PORT`.
        address: String,
        /// The cluster id, which selects the cluster on a server that hosts several.
        cluster: Option<String>,
    },
}

impl Endpoint {
    /// Normalizes `HOST` or `HOST:PORT` to `HOST:PORT`. An error describes the expected input.
    pub fn parse_address(text: &str) -> Result<String, &'static str> {
        input::address::remote(text, Some(DEFAULT_PORT))
    }
}

/// How a client authenticates an HSM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trust {
    /// By the SHA-256 of its public key, a DER SubjectPublicKeyInfo.
    PinnedKey([u8; 32]),
    /// By a cluster certificate that this CA certificate (DER) signed.
    Ca(Arc<[u8]>),
    /// By its socket's owner, who must be the application's user. This suits a development server,
    /// whose key does not exist before first use.
    SameUser,
}

/// The reason that a configuration is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ConfigurationError {
    /// The file, or one that it names, cannot be used.
    #[error(transparent)]
    File(#[from] FileFault),
    /// An address of the named cluster is not in the expected form.
    #[error("an address of cluster {0} is invalid: expected {1}")]
    Address(String, &'static str),
    /// A path of the named cluster cannot be resolved.
    #[error("a path of cluster {0} is invalid: {1}")]
    Path(String, &'static str),
    /// The label of the named cluster does not fit a token.
    #[error(
        "the label of cluster {0} must have 1 to {LABEL_BYTES_MAX} bytes, without control characters or a final space"
    )]
    Label(String),
    /// A key is not 64 hexadecimal digits.
    #[error("the key of cluster {0} must be 64 hexadecimal digits: SHA-256 of its public key")]
    Key(String),
    /// Only one of the client certificate and its private key is configured.
    #[error("cluster {0} needs client_certificate and client_key together")]
    Identity(String),
    /// A cluster has no endpoint, or too many.
    #[error(
        "cluster {0} must have a socket, sockets or an address, for at most {ENDPOINTS_MAX} HSMs"
    )]
    Endpoints(String),
    /// A cluster has a TCP address, but neither a key nor a CA to authenticate it.
    #[error("cluster {0} has an address, so it needs key or ca to authenticate its HSMs")]
    Unauthenticated(String),
    /// Two clusters, named here, have the same slot ID.
    #[error(
        "clusters {1} and {2} both have slot {0}; give each its own `slot`, which defaults to its position in the file"
    )]
    Slot(u32, String, String),
    /// The slot ID of the named cluster is too high.
    #[error(
        "cluster {0} needs a slot below {CLUSTERS_MAX}; choose a free one with `slot` or --slot"
    )]
    SlotRange(String),
    /// The file lists too many clusters.
    #[error("the file may list at most {CLUSTERS_MAX} clusters")]
    TooMany,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawConfiguration {
    #[serde(default)]
    cluster: Vec<RawCluster>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawCluster {
    name: String,
    slot: Option<u32>,
    label: Option<String>,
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

impl RawCluster {
    /// Validates the cluster. Relative paths are resolved against `folder`.
    fn read(self, folder: &Path, position: u32) -> Result<Cluster, ConfigurationError> {
        let addresses = match self.address {
            None => Vec::new(),
            Some(OneOrMore::One(address)) => vec![address],
            Some(OneOrMore::More(addresses)) => addresses,
        };
        let has_address = !addresses.is_empty();
        if cfg!(windows) && (self.socket.is_some() || !self.sockets.is_empty()) {
            let reason = "Windows cannot use `socket` or `sockets`; configure `address` instead";
            return Err(ConfigurationError::Path(self.name, reason));
        }
        let sockets = self.socket.into_iter().chain(self.sockets);
        let resolve = |path: &Path| {
            require_drive(path)
                .and_then(|()| input::path::configured(folder, path))
                .map_err(|reason| ConfigurationError::Path(self.name.clone(), reason))
        };
        // A socket's path is limited to 107 bytes, of which `.` components must not take any.
        let socket = |path: PathBuf| Endpoint::Socket(path.components().collect());
        let sockets = sockets.map(|path| resolve(&path).map(socket));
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
            // A pinned key is stricter than a CA, so it takes precedence.
            (Some(key), _) => {
                let key = input::hex(key).and_then(|key| key.try_into().ok());
                Trust::PinnedKey(key.ok_or_else(|| ConfigurationError::Key(self.name.clone()))?)
            }
            (None, Some(file)) => Trust::Ca(read_ca(&resolve(file)?)?),
            (None, None) if has_address => {
                return Err(ConfigurationError::Unauthenticated(self.name));
            }
            (None, None) => Trust::SameUser,
        };
        if !self.label.as_deref().is_none_or(label::is_valid) {
            return Err(ConfigurationError::Label(self.name));
        }
        Ok(Cluster {
            name: self.name,
            slot: self.slot.unwrap_or(position),
            label: TokenLabel::new(self.label),
            id,
            endpoints,
            trust,
            identity,
            availability_check: self.availability_check,
        })
    }
}

/// Refuses a shared slot ID, with which an application could send its PIN to the wrong cluster.
fn check_slots(clusters: &[Cluster]) -> Result<(), ConfigurationError> {
    let mut names = BTreeMap::new();
    for Cluster { slot, name, .. } in clusters {
        if !usize::try_from(*slot).is_ok_and(|slot| slot < CLUSTERS_MAX) {
            return Err(ConfigurationError::SlotRange(name.clone()));
        }
        if let Some(first) = names.insert(*slot, name) {
            return Err(ConfigurationError::Slot(*slot, first.clone(), name.clone()));
        }
    }
    Ok(())
}

/// Refuses a Linux path on Windows, where `/etc` means `C:\etc`, which any user can create.
fn require_drive(path: &Path) -> Result<(), &'static str> {
    let path = path
        .to_str()
        .map_or(path, |text| Path::new(input::trim(text)));
    if path.has_root() && !path.is_absolute() {
        return Err("the path has no drive; write the full path, starting with its drive letter");
    }
    Ok(())
}

/// Returns the path of the system-wide file, or an empty one if there is no safe place for it.
fn system_path() -> PathBuf {
    if cfg!(unix) {
        return "/etc/strongroom/pkcs11.toml".into();
    }
    // The file decides who receives the PIN. Any user can create a folder in ProgramData, or at the
    // root of a guessed drive.
    let programs = std::env::var_os("ProgramFiles").map(PathBuf::from);
    let programs = programs.filter(|folder| folder.is_absolute());
    programs.map_or_else(PathBuf::new, |folder| {
        folder.join(r"Strongroom\pkcs11.toml")
    })
}

fn read_ca(path: &Path) -> Result<Arc<[u8]>, FileFault> {
    let certificates = files::certificates(path)?;
    let first = certificates.first().map(AsRef::as_ref);
    Ok(first.unwrap_or_default().into())
}

impl Configuration {
    /// Returns the path in [`PATH_VARIABLE`], or the system-wide default if it is unset or empty.
    pub fn default_path() -> PathBuf {
        Self::path_from(std::env::var_os(PATH_VARIABLE))
    }

    fn path_from(variable: Option<OsString>) -> PathBuf {
        let named = variable.filter(|path| !path.is_empty());
        let path = named.map_or_else(system_path, PathBuf::from);
        // A path that cannot be resolved is reported when it is opened.
        input::path::configured(Path::new(""), &path).unwrap_or(path)
    }

    /// Reads the file at `path`. Relative paths in it are resolved against its folder.
    ///
    /// # Errors
    /// [`ConfigurationError`] if the file is unreadable or invalid, or a file that it names cannot
    /// be used.
    pub fn read(path: &Path) -> Result<Self, ConfigurationError> {
        if cfg!(windows) && path.as_os_str().is_empty() {
            let reason = "ProgramFiles is not set, so set this variable to the configuration file";
            return Err(FileFault::new(Path::new(PATH_VARIABLE), reason).into());
        }
        require_drive(path).map_err(|reason| FileFault::new(path, reason))?;
        Self::parse(path, files::text(path)?.expose())
    }

    /// Parses `text` as the content of the file at `path`.
    ///
    /// # Errors
    /// [`ConfigurationError`] if the text is invalid, or a file that it names cannot be used.
    pub fn parse(path: &Path, text: &str) -> Result<Self, ConfigurationError> {
        let raw: RawConfiguration = files::toml(path, text)?;
        if raw.cluster.len() > CLUSTERS_MAX {
            return Err(ConfigurationError::TooMany);
        }
        let folder = path.parent().unwrap_or(Path::new("."));
        let clusters = (0..).zip(raw.cluster);
        let clusters = clusters.map(|(position, cluster)| cluster.read(folder, position));
        let mut clusters = clusters.collect::<Result<Vec<_>, _>>()?;
        check_slots(&clusters)?;
        label::link(&mut clusters);
        Ok(Self { clusters })
    }
}

#[cfg(test)]
mod tests;
