//! The settings that selected this server and identity, which a program would otherwise inherit.

use std::env;
use std::process::Command;

use crate::customer::{variable, without_login};
use crate::output;
use crate::secrets::environment::Variables;
use crate::secrets::protected::is_listed;
use crate::settings_file::NODE_CA;
use crate::table::printable;

const CREDENTIALS: &str = "AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN \
    AWS_SECURITY_TOKEN AWS_CREDENTIAL_EXPIRATION AWS_WEB_IDENTITY_TOKEN_FILE AWS_ROLE_ARN \
    AWS_ROLE_SESSION_NAME";
/// A session on the Vault port has the permissions of its AWS credentials.
const VAULT_TOKENS: &str = "BAO_TOKEN VAULT_TOKEN";
const SERVER: &str = "AWS_ENDPOINT_URL* AWS_IGNORE_CONFIGURED_ENDPOINT_URLS AWS_CA_BUNDLE \
    AWS_PROFILE AWS_DEFAULT_PROFILE AWS_REGION AWS_DEFAULT_REGION";
/// Without these, an SDK reads `~/.aws`, whose default profile may name this server.
const FILES: [&str; 2] = ["AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"];
const EMPTY_FILE: &str = if cfg!(windows) { "NUL" } else { "/dev/null" };
const ACCESS_KEY_ID_LENGTH: usize = 20;

/// Leaves an SDK no source of such settings but the secrets.
pub(super) fn withhold(command: &mut Command) {
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(is_setting) {
            command.env_remove(name);
        }
    }
    command.envs(FILES.map(|name| (name, EMPTY_FILE)));
}

/// Other variables, such as `AWS_BUCKET`, belong to the program.
pub(super) fn is_setting(name: &str) -> bool {
    is_listed(CREDENTIALS, name)
        || is_listed(VAULT_TOKENS, name)
        || is_listed(SERVER, name)
        || FILES.contains(&name)
        || name == NODE_CA && env::var_os(NODE_CA) == env::var_os("AWS_CA_BUNDLE")
}

/// Warns if a secret has AWS credentials. Only the program's SDK knows where it will send them.
pub(super) fn warn_of_credentials(variables: &Variables) {
    // Programs also pass credentials under names of their own to their SDK.
    let found = variables.iter().find(|(name, value)| {
        is_listed(CREDENTIALS, name)
            || is_listed("*ACCESS_KEY_ID *SECRET_ACCESS_KEY AWS_*_KEY", name)
            || has_access_key_id(value.expose())
    });
    if let Some((name, _)) = found {
        output::note(&format!(
            "strongroom: warning: {name} has AWS credentials, but the program inherits your AWS \
             settings, such as AWS_ENDPOINT_URL\n  \
             its calls to AWS may go to this server, or fail; to prevent that, pass --clean-env"
        ));
    }
}

/// Warns if the program would have the secrets of `server`, but call another.
pub(super) fn warn_of_other_server(server: &str, variables: &Variables) {
    const ENDPOINT: &str = "AWS_ENDPOINT_URL";
    let inherited = variable(ENDPOINT).filter(|_| !variables.contains_key(ENDPOINT));
    let inherited = inherited.map(|url| without_login(url.trim_end_matches('/')));
    if let Some(other) = inherited.filter(|url| url != server) {
        output::note(&printable(&format!(
            "strongroom: warning: the secrets are from {server}, but the program inherits \
             {ENDPOINT}={other}; to prevent that, pass --clean-env"
        )));
    }
}

/// IAM User Guide, "Understanding unique ID prefixes".
fn has_access_key_id(value: &str) -> bool {
    value
        .split(|letter: char| !letter.is_ascii_alphanumeric())
        .any(|word| {
            word.len() == ACCESS_KEY_ID_LENGTH
                && (word.starts_with("AKIA") || word.starts_with("ASIA"))
        })
}
