//! Writes the shell scripts that point clients at a server, such as `aws.env` and `admin.env`.

use std::path::Path;

use strongroom_base::Secret;

/// Variables that would send a call to another server, or make it as another principal.
const OVERRIDES: &str = "AWS_SESSION_TOKEN AWS_PROFILE AWS_IGNORE_CONFIGURED_ENDPOINT_URLS \
    AWS_ENDPOINT_URL_KMS AWS_ENDPOINT_URL_SECRETS_MANAGER AWS_ENDPOINT_URL_SSM";
/// Node.js ignores the first.
const CA_VARIABLES: [&str; 2] = ["AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"];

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
}

impl SettingsFile<'_> {
    /// Returns the script for a POSIX shell.
    pub fn script(&self) -> Secret<String> {
        let ca = match self.ca {
            Ca::System => String::new(),
            Ca::File(path) => export(&CA_VARIABLES, &path.to_string_lossy()),
        };
        let parts = [
            format!("unset {OVERRIDES}\n"),
            export_endpoint(self.endpoint),
            ca,
            export(&["AWS_REGION", "AWS_DEFAULT_REGION"], self.region),
            export(&["AWS_ACCESS_KEY_ID"], self.access_key_id),
            export(&["AWS_SECRET_ACCESS_KEY"], self.secret_access_key),
        ];
        Secret::new(parts.concat())
    }
}

/// Returns the lines that select `endpoint`. The SDK for Go ignores `AWS_ENDPOINT_URL` while it
/// obtains a role's credentials, and would send the token or the signed request to AWS.
pub fn export_endpoint(endpoint: &str) -> String {
    export(&["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_STS"], endpoint)
}

fn export(names: &[&str], value: &str) -> String {
    let value = shell_word(value);
    names
        .iter()
        .map(|name| format!("export {name}={value}\n"))
        .collect()
}

/// Quotes the value of an assignment, in which a shell expands no pattern such as `[::1]`.
fn shell_word(value: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-+@%:[]".contains(letter);
    match value.chars().all(is_plain) {
        true => value.to_owned(),
        false => format!("'{}'", value.replace('\'', r"'\''")),
    }
}
