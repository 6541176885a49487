//! The AWS variables of the environment, and those that `strongroom dev` saves. No server is
//! configured by them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use strongroom_base::{FileFault, Secret, input, saved};
use strongroom_http_client::Credentials;

use crate::login::Login;
use crate::shell::load_command;
use crate::{BoxError, platform};

/// What `strongroom dev` leaves for shells.
pub(super) const DEVELOPMENT: &str = "strongroom-data/aws.env";
const DEVELOPMENT_BYTES_MAX: u64 = 4096;

pub(super) const ENDPOINT: [&str; 2] = ["AWS_ENDPOINT_URL_KMS", "AWS_ENDPOINT_URL"];
pub(super) const STS_ENDPOINT: &str = "AWS_ENDPOINT_URL_STS";
const IGNORE_ENDPOINTS: &str = "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS";
pub const REGION: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];
pub(super) const ACCESS_KEY_ID: &str = "AWS_ACCESS_KEY_ID";
pub(super) const SECRET_ACCESS_KEY: &str = "AWS_SECRET_ACCESS_KEY";
pub(super) const PROFILE: &str = "AWS_PROFILE";
pub(super) const TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";
pub(super) const ROLE_ARN: &str = "AWS_ROLE_ARN";
pub(super) const ROLE_SESSION_NAME: &str = "AWS_ROLE_SESSION_NAME";

/// The credentials that are set in the environment, if any are.
pub fn credentials_of_environment() -> Option<Credentials> {
    credentials(&variable)
}

/// Returns a variable that would make the AWS CLI call another endpoint than that of `login`.
pub fn redirecting_variable(login: &Login) -> Option<&'static str> {
    if ignores_endpoints(&variable) {
        return Some(IGNORE_ENDPOINTS);
    }
    ENDPOINT
        .into_iter()
        .chain([STS_ENDPOINT])
        .find(|name| variable(name).is_some_and(|url| !login.is_for(&url)))
}

pub(super) fn ignores_endpoints(variable: &dyn Fn(&str) -> Option<String>) -> bool {
    variable(IGNORE_ENDPOINTS).is_some_and(|text| text.eq_ignore_ascii_case("true"))
}

/// Returns the endpoint for a service ID such as `kms`. One server has all services, so that of KMS
/// stands for the others.
pub(super) fn configured_endpoint(
    service_id: &str,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Option<String> {
    variable(&format!(
        "AWS_ENDPOINT_URL_{}",
        service_id.to_ascii_uppercase()
    ))
    .or_else(|| first(&ENDPOINT, variable))
    .filter(|_| !ignores_endpoints(variable))
}

pub(super) fn first(names: &[&str], variable: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    names.iter().find_map(|name| variable(name))
}

pub(super) fn credentials(variable: &dyn Fn(&str) -> Option<String>) -> Option<Credentials> {
    Some(Credentials {
        access_key_id: variable(ACCESS_KEY_ID)?,
        secret_access_key: Secret::new(variable(SECRET_ACCESS_KEY)?.into_bytes()),
        session_token: variable("AWS_SESSION_TOKEN").map(Secret::new),
    })
}

/// The value of a variable, without the quotes and CR that environment files leave around it.
pub fn variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty())?;
    let value = input::trim(&value.to_string_lossy()).to_owned();
    // A blank endpoint is refused later: dropping it would send the request to AWS.
    (!value.is_empty() || name.starts_with("AWS_ENDPOINT_URL")).then_some(value)
}

/// The variables in the file that `strongroom dev` wrote; none when there is no file. A file that somebody else could have
/// written is refused: it says who is given plaintexts and data keys.
pub(super) fn left_by_development(path: &Path) -> Result<BTreeMap<String, String>, BoxError> {
    let Ok(file) = fs::File::open(path) else {
        return Ok(BTreeMap::new());
    };
    if !platform::is_write_protected(&file)? {
        let path = path.display();
        return Err(format!(
            "{path} may have been written by another user; review it, then run `{}`",
            load_command(&path.to_string())
        )
        .into());
    }
    let text = saved::read_text(file, DEVELOPMENT_BYTES_MAX);
    let text = text.map_err(|error| FileFault::unreadable(path, &error))?;
    let lines = text.expose().lines();
    let exported = lines.filter_map(|line| line.strip_prefix("export "));
    let pairs = exported.filter_map(|line| line.split_once('='));
    Ok(pairs
        .map(|(name, value)| (name.to_owned(), unquoted(value.trim())))
        .collect())
}

/// Removes the quotes of a shell word, as around a path with spaces.
fn unquoted(value: &str) -> String {
    shlex::Shlex::new(value)
        .next()
        .unwrap_or_else(|| value.to_owned())
}

/// A URL as it may be told: without the name and password that it may have.
pub fn without_login(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else {
        return String::new();
    };
    // After the last one: a password may have any character.
    let shown = rest.rsplit('@').next().unwrap_or_default();
    format!("{scheme}://{shown}")
}
