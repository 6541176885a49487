//! The variables that selected this server and identity, which a program would otherwise inherit.

use std::env;

use crate::output;
use crate::secrets::environment::Variables;
use crate::secrets::protected::is_listed;
use crate::settings_file::NODE_CA;

const CREDENTIALS: &str = "AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN \
    AWS_SECURITY_TOKEN AWS_CREDENTIAL_EXPIRATION AWS_WEB_IDENTITY_TOKEN_FILE AWS_ROLE_ARN \
    AWS_ROLE_SESSION_NAME";
const SERVER: &str = "AWS_ENDPOINT_URL* AWS_CA_BUNDLE AWS_PROFILE AWS_DEFAULT_PROFILE \
    AWS_CONFIG_FILE AWS_SHARED_CREDENTIALS_FILE";
const REGION: &str = "AWS_REGION AWS_DEFAULT_REGION";

/// Returns those that are set. Others, such as `AWS_BUCKET`, belong to the program.
pub(super) fn settings() -> impl Iterator<Item = String> {
    env::vars_os().filter_map(|(name, value)| {
        let name = name.into_string().ok()?;
        let is_ours = [CREDENTIALS, SERVER, REGION]
            .iter()
            .any(|list| is_listed(list, &name))
            || name == NODE_CA && env::var_os("AWS_CA_BUNDLE") == Some(value);
        is_ours.then_some(name)
    })
}

/// If a secret sets AWS credentials, says which other settings the program will combine them with.
pub(super) fn warn_of_mixed_credentials(variables: &Variables, removed: &[String]) {
    // Programs also pass credentials such as S3_SECRET_ACCESS_KEY to their SDK.
    let is_credential = |name: &&String| {
        is_listed(CREDENTIALS, name)
            || is_listed("*ACCESS_KEY_ID *SECRET_ACCESS_KEY AWS_*_KEY", name)
    };
    let Some(credential) = variables.keys().find(is_credential) else {
        return;
    };
    let inherited: Vec<_> = settings()
        .filter(|name| {
            !variables.contains_key(name) && !removed.contains(name) && !is_listed(REGION, name)
        })
        .collect();
    if inherited.is_empty() {
        output::note(&format!(
            "strongroom: a secret sets {credential}; any endpoint in the default profile of \
             ~/.aws/config still applies to the program"
        ));
    } else {
        output::note(&format!(
            "strongroom: warning: a secret sets {credential}, but the program also inherits {}\n  \
             its calls to AWS may go to this server, or fail; to prevent that, pass --clean-env",
            inherited.join(", ")
        ));
    }
}
