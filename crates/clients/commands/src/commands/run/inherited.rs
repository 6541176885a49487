//! The settings that selected this server and identity, which a program would otherwise inherit.

use std::env;
use std::process::Command;

use strongroom_credentials::settings::IGNORE_LOGIN;

use crate::secrets::protected::is_listed;
use crate::settings_file::NODE_CA;

const CREDENTIALS: &str = "AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN \
    AWS_SECURITY_TOKEN AWS_CREDENTIAL_EXPIRATION AWS_WEB_IDENTITY_TOKEN_FILE AWS_ROLE_ARN \
    AWS_ROLE_SESSION_NAME AWS_ACCESS_KEY AWS_SECRET_KEY";
/// A session on the Vault port has the permissions of its AWS credentials.
const VAULT_TOKENS: &str = "BAO_TOKEN VAULT_TOKEN";
const SERVER: &str = "AWS_ENDPOINT_URL* AWS_IGNORE_CONFIGURED_ENDPOINT_URLS AWS_CA_BUNDLE \
    AWS_PROFILE AWS_DEFAULT_PROFILE AWS_REGION AWS_DEFAULT_REGION";
/// Without these, an SDK reads `~/.aws`, whose default profile may name this server.
const FILES: [&str; 2] = ["AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"];
const EMPTY_FILE: &str = if cfg!(windows) { "NUL" } else { "/dev/null" };

/// Leaves an SDK, or one of our commands, no source of such settings but the secrets.
pub(super) fn withhold(command: &mut Command) {
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(is_setting) {
            command.env_remove(name);
        }
    }
    command.envs(FILES.map(|name| (name, EMPTY_FILE)));
    command.env(IGNORE_LOGIN, "1");
}

/// Other variables, such as `AWS_BUCKET`, belong to the program.
pub(super) fn is_setting(name: &str) -> bool {
    is_listed(CREDENTIALS, name)
        || is_listed(VAULT_TOKENS, name)
        || is_listed(SERVER, name)
        || FILES.contains(&name)
        || name == NODE_CA && env::var_os(NODE_CA) == env::var_os("AWS_CA_BUNDLE")
}
