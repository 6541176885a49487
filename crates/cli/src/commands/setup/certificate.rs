//! The TLS files of a new server: copies of the user's, or a new CA and its certificate.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustls::pki_types::{ServerName, UnixTime};
use rustls::{CertificateError, Error as TlsError};
use strongroom_base::{Env, Secret, UnixMillis};
use strongroom_http_client::{Trusted, certificates, read_pem, roots};
use strongroom_server::http::root_of;
use strongroom_server::http::tls::Certificate;
use strongroom_server::server::tls_review::CA_FILE;

use super::arguments::Arguments;
use super::plan::{CHAIN_FILE, KEY_FILE, Plan};
use super::staging::{Access, Staging};
use crate::BoxError;
use crate::local_ca::{Authority, CA_KEY_FILE, generate_key, pem};

/// Drafts the TLS files. Returns whether clients need the CA file.
pub(super) fn draft(
    arguments: &Arguments,
    plan: &Plan,
    staging: &Staging,
    env: &Env,
) -> Result<bool, BoxError> {
    let now = env.clock.now().since(UnixMillis(0));
    let (Some(chain_file), Some(key_file)) = (&arguments.certificate, &arguments.key) else {
        create(&arguments.names, plan, staging, env)?;
        return Ok(true);
    };
    let certificate = Certificate::read_for("the file named by --key", chain_file, key_file)?;
    let chain = certificates(chain_file)?;
    let ends_with_root = root_of(&certificate).is_some();
    let mut trusted = Trusted::default();
    let mut authorities = Vec::new();
    match (&arguments.ca, chain.last()) {
        (Some(file), _) => (trusted, authorities) = (roots(file)?, certificates(file)?),
        (None, Some(root)) if ends_with_root => {
            trusted.add(root.clone())?;
            authorities.push(root.clone());
        }
        (None, _) => trusted = Trusted::system(),
    }
    for name in &arguments.names {
        let server_name = ServerName::try_from(name.as_str())?;
        let verified = trusted.verify(&chain, &server_name, UnixTime::since_unix_epoch(now));
        verified.map_err(|error| refusal(chain_file, name, &error))?;
    }

    let (folder, owner) = (&plan.layout.folder, plan.layout.owner);
    // A file that is already in its place stays, if the server can read it.
    let copy = |source: &Path, name: &str, text: &str, access: Access| -> Result<(), BoxError> {
        let target = folder.join(name);
        if !is_same_file(source, &target) {
            return staging.write(name, text, access);
        }
        let readable = owner.run(|| Ok(read_pem(&target)?));
        let remedy = "let the server's user read it";
        readable.map_err(|error| format!("{error}; {remedy}"))?;
        Ok(())
    };
    // Encoding the certificates again keeps a key in the same file out of the public copy.
    copy(chain_file, CHAIN_FILE, &pem(&chain), Access::Public)?;
    let key = read_pem(key_file)?;
    copy(key_file, KEY_FILE, key.expose(), Access::Server(owner))?;
    if !authorities.is_empty() {
        let source = arguments.ca.as_ref().unwrap_or(chain_file);
        copy(source, CA_FILE, &pem(&authorities), Access::Public)?;
    }
    Ok(!authorities.is_empty())
}

/// Creates a CA, so that clients keep trusting the server when its certificate is renewed.
fn create(names: &[String], plan: &Plan, staging: &Staging, env: &Env) -> Result<(), BoxError> {
    let mut names = names.to_vec();
    let address = Some(plan.listen.ip()).filter(|ip| !ip.is_unspecified());
    let local = ["localhost".to_owned(), "127.0.0.1".to_owned()];
    for name in local.into_iter().chain(address.map(|ip| ip.to_string())) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    let (ca, key) = (Authority::generate(env)?, generate_key()?);
    let key_pem = Secret::new(key.serialize_pem());
    let (root, own) = (ca.root(env, &names)?, ca.issue(env, &names, &key)?);
    staging.write(CHAIN_FILE, &format!("{own}{root}"), Access::Public)?;
    let access = Access::Server(plan.layout.owner);
    staging.write(KEY_FILE, key_pem.expose(), access)?;
    staging.write(CA_FILE, &root, Access::Public)?;
    staging.write(CA_KEY_FILE, ca.key_pem().expose(), Access::Caller)
}

fn refusal(file: &Path, name: &str, error: &TlsError) -> String {
    let remedy = match error {
        TlsError::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => "pass a --name that it covers, or another certificate",
        TlsError::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => "append any intermediate certificates to it, and pass its root certificate with --ca",
        _ => "check this machine's clock, or pass another certificate",
    };
    let file = file.display();
    format!("clients of {name} would refuse the certificate in {file} ({error}); {remedy}")
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| path.metadata().map(|it| (it.dev(), it.ino())).ok();
    identity(one).is_some_and(|found| Some(found) == identity(other))
}
