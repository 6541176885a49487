//! Writes the shell scripts that point clients at a server, such as `aws.env` and `admin.env`.

pub(crate) mod reading;
#[cfg(test)]
mod tests;

use std::path::Path;

use strongroom_aws::pem;
use strongroom_base::{Secret, hex};
use strongroom_crypto::digest::sha256;

use crate::shell;

/// Variables that would send a call to another server, or make it as another principal.
const OVERRIDES: &str = "AWS_SESSION_TOKEN AWS_PROFILE AWS_IGNORE_CONFIGURED_ENDPOINT_URLS \
    AWS_ENDPOINT_URL_KMS AWS_ENDPOINT_URL_SECRETS_MANAGER AWS_ENDPOINT_URL_SSM";
/// Node.js ignores `AWS_CA_BUNDLE`.
pub(crate) const NODE_CA: &str = "NODE_EXTRA_CA_CERTS";
pub(crate) const CA_VARIABLES: [&str; 2] = ["AWS_CA_BUNDLE", NODE_CA];
/// The lines around the CA's variables. Node.js reads one file for all its connections, so they
/// combine ours with one that the user has set.
pub(crate) const KEEP_NODE_CA: [&str; 2] = [
    "earlier_ca=${NODE_EXTRA_CA_CERTS-}",
    concat!(
        r#"if test -r "$earlier_ca" && test "$earlier_ca" != "$AWS_CA_BUNDLE"; then "#,
        r#"NODE_EXTRA_CA_CERTS=$(mktemp) && "#,
        r#"{ cat "$earlier_ca"; echo; cat "$AWS_CA_BUNDLE"; } >| "$NODE_EXTRA_CA_CERTS" || :; fi"#,
    ),
];
/// The lines around embedded certificates. None begins with `[`, which readers of credentials files
/// take for a section.
pub(crate) const CA_START: &str =
    r#"grep -qs END "$AWS_CA_BUNDLE" || cat >| "$AWS_CA_BUNDLE" << 'END'"#;
pub(crate) const CA_END: &str = "END";

/// The settings of one client.
pub struct SettingsFile<'a> {
    pub endpoint: &'a str,
    pub region: &'a str,
    pub ca: Ca<'a>,
    pub access_key_id: &'a str,
    pub secret_access_key: &'a str,
}

/// The certificates that the client trusts.
#[derive(Clone, Copy)]
pub enum Ca<'a> {
    /// Those of its system.
    System,
    /// Those in a file on this machine.
    File(&'a Path),
    /// These certificates, in DER. The script contains them, so it works on another machine.
    Embedded(&'a [Vec<u8>]),
}

impl SettingsFile<'_> {
    /// Returns the script for a POSIX shell.
    pub fn script(&self) -> Secret<String> {
        let trusting = |lines: String| KEEP_NODE_CA.join(&format!("\n{lines}")) + "\n";
        let ca = match self.ca {
            Ca::System => String::new(),
            Ca::File(path) => trusting(export_ca(&path.to_string_lossy())),
            Ca::Embedded(certificates) => trusting(embed(certificates)),
        };
        let parts = [
            format!("unset {OVERRIDES}\n"),
            export_endpoint(self.endpoint),
            export(&["AWS_REGION", "AWS_DEFAULT_REGION"], self.region),
            export(&["AWS_ACCESS_KEY_ID"], self.access_key_id),
            export(&["AWS_SECRET_ACCESS_KEY"], self.secret_access_key),
            // If the script is indented, its here-document takes all later lines into the CA's file.
            ca,
        ];
        Secret::new(parts.concat())
    }
}

/// Returns the lines that select `endpoint`. The SDK for Go ignores `AWS_ENDPOINT_URL` while it
/// obtains a role's credentials, and would send the token or the signed request to AWS.
pub fn export_endpoint(endpoint: &str) -> String {
    export(&["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_STS"], endpoint)
}

/// Returns the lines that make clients trust the certificates in `file`.
pub fn export_ca(file: &str) -> String {
    export(&CA_VARIABLES, file)
}

/// Returns a name that depends on the content, so that the files of two servers never collide.
pub(crate) fn ca_file_name(pem: &str) -> String {
    let digest = hex::encode(&sha256(&[pem.as_bytes()]));
    format!(".strongroom-ca-{digest:.16}.pem")
}

/// SDKs trust only a file, so the script writes one.
fn embed(certificates: &[Vec<u8>]) -> String {
    let pem: String = certificates
        .iter()
        .map(|der| pem::encode("CERTIFICATE", der))
        .collect();
    let file = ca_file_name(&pem);
    let exports = CA_VARIABLES.map(|name| format!("export {name}=~/{file}\n"));
    format!("{}{CA_START}\n{pem}{CA_END}\n", exports.concat())
}

fn export(names: &[&str], value: &str) -> String {
    let value = shell::quoted(value);
    names
        .iter()
        .map(|name| format!("export {name}={value}\n"))
        .collect()
}
