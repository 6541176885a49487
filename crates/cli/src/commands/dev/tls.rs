//! The certificate of `strongroom dev --tls`. Its CA stays in the data folder, so that clients keep
//! trusting the server across restarts.

use std::fs::{self, Permissions};
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use strongroom_base::{Env, Secret};
use strongroom_server::http::tls::{Acceptor, Certificate};
use strongroom_server::server::tls_review::CA_FILE;
use strongroom_store::Folder;

use crate::local_ca::installed::Installed;
use crate::local_ca::{Authority, CA_KEY_FILE, generate_key, parse_name};
use crate::operator::quoted;
use crate::{BoxError, input};

pub(super) const CHAIN_FILE: &str = "tls.pem";
pub(super) const KEY_FILE: &str = "tls.key";
const LOCAL_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("certified").multiple(true)))]
pub(super) struct TlsArguments {
    /// Serve HTTPS, with a certificate from a CA in the data folder (ca.pem)
    #[arg(long, group = "certified")]
    tls: bool,
    /// Serve KMIP at this address, with a certificate from the same CA
    #[arg(long, group = "certified", value_name = "ADDR", value_parser = input::listen)]
    pub(super) kmip: Option<SocketAddr>,
    /// Add a host name or an IP address to that certificate; may be repeated
    #[arg(long, value_name = "NAME", requires = "certified", value_parser = parse_name)]
    tls_name: Vec<String>,
}

impl TlsArguments {
    pub(super) fn scheme(&self) -> &'static str {
        if self.tls { "https" } else { "http" }
    }

    /// Returns the shell line that unsets the CA of an earlier start with TLS, but no other bundle.
    pub(super) fn bundle_removal(&self, folder: &Folder) -> Result<String, BoxError> {
        let ca = std::path::absolute(folder.path().join(CA_FILE))?;
        if self.tls || !ca.try_exists()? {
            return Ok(String::new());
        }
        let ca = quoted(&ca);
        Ok(format!(
            "[ \"${{AWS_CA_BUNDLE-}}\" != {ca} ] || unset AWS_CA_BUNDLE\n"
        ))
    }

    /// Issues a certificate for a server at `addresses`. Returns its acceptor and the absolute path
    /// of the CA's certificate, unless only KMIP uses TLS.
    pub(super) fn open(
        &self,
        env: &Env,
        folder: &Folder,
        addresses: impl Iterator<Item = IpAddr>,
    ) -> Result<Option<(Acceptor, PathBuf)>, BoxError> {
        if !self.tls && self.kmip.is_none() {
            return Ok(None);
        }
        let mut names = self.tls_name.clone();
        names.extend(LOCAL_NAMES.map(str::to_owned));
        names.extend(
            addresses
                .filter(|ip| !ip.is_unspecified())
                .map(|ip| ip.to_string()),
        );
        names.sort();
        names.dedup();
        let [chain, key, ca] = [CHAIN_FILE, KEY_FILE, CA_FILE].map(|name| folder.path().join(name));
        if ca.try_exists()? {
            renew(env, folder, &names).map_err(|error| {
                format!(
                    "{error}\n  to create a new development CA, delete {}",
                    ca.display()
                )
            })?;
        } else {
            create(env, folder, &names)?;
        }
        // A container that mounts it may run as another user.
        fs::set_permissions(&ca, Permissions::from_mode(0o644))?;
        let acceptor = Certificate::read(&chain, &key)?.acceptor()?;
        Ok(self.tls.then_some((acceptor, std::path::absolute(ca)?)))
    }
}

fn create(env: &Env, folder: &Folder, names: &[String]) -> Result<(), BoxError> {
    let (authority, key) = (Authority::generate(env)?, generate_key()?);
    let root = authority.root(env, names)?;
    let chain = authority.issue(env, names, &key)? + &root;
    let key = Secret::new(key.serialize_pem());
    folder.replace_file(CA_KEY_FILE, authority.key_pem().expose().as_bytes())?;
    folder.replace_file(KEY_FILE, key.expose().as_bytes())?;
    folder.replace_file(CHAIN_FILE, chain.as_bytes())?;
    // It comes last, so that an interrupted start begins again.
    Ok(folder.replace_file(CA_FILE, root.as_bytes())?)
}

fn renew(env: &Env, folder: &Folder, names: &[String]) -> Result<(), BoxError> {
    let find = || -> Result<Installed, BoxError> {
        Installed::find(&folder.path().join(CHAIN_FILE))?
            .ok_or_else(|| format!("{CHAIN_FILE} is not from the development CA").into())
    };
    let root = find()?.root;
    if !names.iter().all(|name| root.permits(name)) {
        find()?.extend_ca(env, names)?;
        tracing::warn!("{CA_FILE} now covers more names; replace any copies that clients have");
    }
    find()?.renew(env, &folder.path().join(KEY_FILE), names)
}
