//! The `[xks_proxy]` table of the configuration, and its validation.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Deserializer};
use strongroom_health::EXPIRY_NOTICE;
use strongroom_hsm_client::Cluster;
use strongroom_key_protocol::application::USER_NAME_LENGTH_MAX;
use strongroom_server::http::tls::{Acceptor, Certificate};
use strongroom_server::http::xks;
use strongroom_server::server::expiry::Role;
use strongroom_server::server::renewal::Renewal;
use strongroom_server::xks_proxy::{KeyStore, KeyStoreOptions, Proxy};
use strongroom_service_cloudhsm::hsm_hosting::DEVELOPMENT;
use strongroom_xks::{API_PATH, is_uri_path};

use crate::config::paths::place_file;
use crate::input::fields;
use crate::{BoxError, certificate_files};

/// The table `[xks_proxy]`.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Configured {
    #[serde(deserialize_with = "fields::listen")]
    pub(crate) listen: SocketAddr,
    certificate: PathBuf,
    key: PathBuf,
    client_certificates: Option<ClientCertificates>,
    key_store: Vec<ConfiguredKeyStore>,
}

/// The table `[xks_proxy.client_certificates]`, which requires mutual TLS.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct ClientCertificates {
    ca: PathBuf,
    #[serde(deserialize_with = "fields::trimmed_list")]
    common_names: Vec<String>,
}

/// A table `[[xks_proxy.key_store]]`.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct ConfiguredKeyStore {
    #[serde(default = "default_uri_path", deserialize_with = "fields::trimmed")]
    uri_path: String,
    credentials_file: PathBuf,
    #[serde(deserialize_with = "fields::trimmed")]
    cluster: String,
    #[serde(deserialize_with = "fields::trimmed")]
    user: String,
    password_file: PathBuf,
    #[serde(default, deserialize_with = "listed_owners")]
    key_owners: Option<Vec<String>>,
    #[serde(default = "everybody", deserialize_with = "fields::trimmed_list")]
    allowed_principals: Vec<String>,
}

/// A proxy whose files have been read.
pub(crate) struct XksProxy {
    pub(crate) address: SocketAddr,
    pub(crate) tls: Acceptor,
    pub(crate) proxy: Proxy,
}

impl Configured {
    /// Resolves relative paths against `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        place_file(folder, "[xks_proxy] certificate", &mut self.certificate)?;
        place_file(folder, "[xks_proxy] key", &mut self.key)?;
        if let Some(clients) = &mut self.client_certificates {
            place_file(
                folder,
                "[xks_proxy.client_certificates] ca",
                &mut clients.ca,
            )?;
        }
        for key_store in &mut self.key_store {
            let setting = "[[xks_proxy.key_store]] credentials_file";
            place_file(folder, setting, &mut key_store.credentials_file)?;
            let setting = "[[xks_proxy.key_store]] password_file";
            place_file(folder, setting, &mut key_store.password_file)?;
        }
        Ok(())
    }

    /// Validates the settings and reads the files. The renewals reload those that may change.
    pub(crate) fn open(self) -> Result<(XksProxy, Vec<Renewal>), BoxError> {
        self.validate()?;
        let setting = "the file named by [xks_proxy] key";
        let certificate = Certificate::read_for(setting, &self.certificate, &self.key)?;
        let clients = self.client_certificates.as_ref();
        let clients = clients.map(|clients| (clients.ca.as_path(), &*clients.common_names));
        let tls = xks::acceptor(&certificate, clients)?;
        let key_stores = self.key_store.into_iter().map(ConfiguredKeyStore::open);
        let key_stores = key_stores.collect::<Result<Vec<_>, BoxError>>()?;

        let mut renewals = vec![Arc::new(certificate).renewal(EXPIRY_NOTICE)];
        renewals.extend(clients.and_then(|(ca, _)| certificate_files::report(ca, Role::Trusted)));
        renewals.extend(key_stores.iter().flat_map(KeyStore::renewals));
        let proxy = XksProxy {
            address: self.listen,
            tls,
            proxy: Proxy::new(key_stores),
        };
        Ok((proxy, renewals))
    }

    fn validate(&self) -> Result<(), BoxError> {
        if self.key_store.is_empty() {
            return Err("[xks_proxy] needs at least one [[xks_proxy.key_store]]".into());
        }
        if let Some(clients) = &self.client_certificates
            && !has_only_values(&clients.common_names)
        {
            return Err(
                "[xks_proxy.client_certificates] common_names must list names \
                 such as cks.kms.eu-west-1.amazonaws.com"
                    .into(),
            );
        }
        for (number, key_store) in (1..).zip(&self.key_store) {
            let earlier = self.key_store.iter().take(number - 1);
            if let Some(problem) = key_store.problem(earlier) {
                return Err(format!("[[xks_proxy.key_store]] number {number}: {problem}").into());
            }
        }
        Ok(())
    }
}

impl ConfiguredKeyStore {
    /// Returns the first invalid setting and its remedy.
    fn problem<'k>(&self, mut earlier: impl Iterator<Item = &'k Self>) -> Option<&'static str> {
        let are_users =
            |names: &Vec<String>| !names.is_empty() && names.iter().all(|name| is_user_name(name));
        if !is_uri_path(&self.uri_path) {
            Some(
                "uri_path must start with /, end with /kms/xks/v1, \
                 and have at most 128 letters, digits, /, - and _",
            )
        } else if earlier.any(|other| other.uri_path == self.uri_path) {
            Some("an earlier key store has the same uri_path; give each its own prefix")
        } else if !Cluster::is_id(&self.cluster) && self.cluster != DEVELOPMENT {
            Some("cluster must be the ID of a CloudHSM cluster, such as cluster-234567abcde")
        } else if !is_user_name(&self.user) {
            Some("user must be the name of a crypto user: at most 31 letters, digits, _ and -")
        } else if self.user.eq_ignore_ascii_case("kmsuser") {
            Some("the user kmsuser is reserved for KMS key stores; create another crypto user")
        } else if !self.key_owners.as_ref().is_none_or(are_users) {
            Some(
                "key_owners must list names of crypto users; remove it to serve only the keys of user",
            )
        } else if !has_only_values(&self.allowed_principals) {
            Some("allowed_principals must list patterns; remove it to allow all principals")
        } else {
            None
        }
    }

    fn open(self) -> Result<Arc<KeyStore>, BoxError> {
        Ok(Arc::new(KeyStore::read(KeyStoreOptions {
            uri_path: self.uri_path,
            credentials_file: self.credentials_file,
            cluster: self.cluster,
            key_owners: self.key_owners.unwrap_or_else(|| vec![self.user.clone()]),
            user: self.user,
            password_file: self.password_file,
            allowed_principals: self.allowed_principals,
        })?))
    }
}

fn is_user_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    (1..=USER_NAME_LENGTH_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}

fn listed_owners<'de, D: Deserializer<'de>>(field: D) -> Result<Option<Vec<String>>, D::Error> {
    fields::trimmed_list(field).map(Some)
}

fn has_only_values(list: &[String]) -> bool {
    !list.is_empty() && list.iter().all(|text| !text.is_empty())
}

fn default_uri_path() -> String {
    API_PATH.to_owned()
}

fn everybody() -> Vec<String> {
    vec!["*".to_owned()]
}
