//! A named profile of `~/.aws/config` and `~/.aws/credentials` (AWS SDKs and Tools Reference Guide,
//! "Shared config and credentials files"). The profile `default` must be named like any other.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{self, IsTerminal};
use std::path::Path;
use std::process::Stdio;

use serde::Deserialize;
use strongroom_base::{Env, FileFault, Secret, input, saved};
use strongroom_client::Credentials;

use super::variables::{ENDPOINT, PROFILE, variable};
use crate::{Failed, documents, platform};

const FILE_BYTES_MAX: u64 = 4 << 20;
const OUTPUT_BYTES_MAX: u64 = 64 << 10;
/// Ignoring one of these would make the calls as another principal than the AWS CLI does.
const UNSUPPORTED: [&str; 4] = ["role_arn", "sso_session", "sso_start_url", "login_session"];

/// A nested setting has the name `parent.child`.
type Section = BTreeMap<String, String>;

pub(super) struct Profile {
    pub(super) name: String,
    settings: Section,
    services: Section,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ProcessOutput {
    version: u32,
    access_key_id: String,
    secret_access_key: String,
    session_token: Option<String>,
    expiration: Option<String>,
}

impl Profile {
    pub(super) fn load(name: &str) -> Result<Self, Failed> {
        let mut config = read("AWS_CONFIG_FILE", "~/.aws/config")?;
        let mut credentials = read("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials")?;
        let sections = [
            config.remove("default").filter(|_| name == "default"),
            config.remove(&format!("profile {name}")),
            credentials.remove(name),
        ];
        if sections.iter().all(Option::is_none) {
            return Err(format!(
                "the profile {name} does not exist\n  check --profile and {PROFILE}, or add \
                 [profile {name}] to ~/.aws/config or AWS_CONFIG_FILE"
            )
            .into());
        }
        let settings: Section = sections.into_iter().flatten().flatten().collect();
        let services = match settings.get("services") {
            Some(services) => config
                .remove(&format!("services {services}"))
                .ok_or_else(|| {
                    format!("the [services] section of the profile {name} is missing")
                })?,
            None => Section::new(),
        };
        Ok(Self {
            name: name.to_owned(),
            settings,
            services,
        })
    }

    /// Returns the endpoint for a service ID such as `kms`.
    pub(super) fn endpoint(&self, service_id: &str) -> Option<String> {
        let ignored = self.get("ignore_configured_endpoint_urls");
        if ignored.is_some_and(|text| text.eq_ignore_ascii_case("true")) {
            return None;
        }
        let of_service = |id: &str| self.services.get(&format!("{id}.endpoint_url"));
        of_service(service_id)
            .or_else(|| of_service("kms"))
            .or_else(|| self.settings.get("endpoint_url"))
            .cloned()
    }

    pub(super) fn get(&self, setting: &str) -> Option<String> {
        self.settings
            .get(setting)
            .filter(|value| !value.is_empty())
            .cloned()
    }

    pub(super) fn has_credentials(&self) -> bool {
        ["aws_access_key_id", "credential_process"]
            .iter()
            .chain(&UNSUPPORTED)
            .any(|name| self.get(name).is_some())
    }

    /// Returns the credentials, for the profile's own endpoint or for `other_endpoint`.
    pub(super) fn credentials(&self, other_endpoint: Option<&str>) -> Result<Credentials, Failed> {
        let name = &self.name;
        if let Some(setting) = UNSUPPORTED.iter().find(|name| self.get(name).is_some()) {
            return Err(format!(
                "the profile {name} has {setting}, which this command does not support\n  with AWS CLI 2, use another \
                 profile with: credential_process = aws configure export-credentials --profile {name}"
            ).into());
        }
        if let Some((access_key_id, secret)) = self
            .get("aws_access_key_id")
            .zip(self.get("aws_secret_access_key"))
        {
            return Ok(Credentials {
                access_key_id,
                secret_access_key: Secret::new(secret.into_bytes()),
                session_token: self.get("aws_session_token").map(Secret::new),
            });
        }
        let line = self.get("credential_process").ok_or_else(|| {
            format!(
                "no credentials found in the profile {name}; set aws_access_key_id and \
             aws_secret_access_key, or credential_process"
            )
        })?;
        run_process(&line, other_endpoint).map_err(|reason| {
            format!("the credential_process of the profile {name}: {reason}").into()
        })
    }
}

fn run_process(line: &str, other_endpoint: Option<&str>) -> Result<Credentials, Failed> {
    let words = platform::split_command_line(line).unwrap_or_default();
    let (program, arguments) = words.split_first().ok_or("a quote is not closed")?;
    let mut command = platform::command(program);
    command.args(arguments).stdout(Stdio::piped());
    // A process that read the same profile would start itself again.
    command.env_remove(PROFILE);
    // `strongroom credentials` compares these variables with the endpoint of its login.
    let [of_kms, of_all] = ENDPOINT;
    command.env_remove(of_kms).env_remove(of_all);
    command.envs(other_endpoint.map(|url| (of_kms, url)));
    // Piped input belongs to this command.
    if !io::stdin().is_terminal() {
        command.stdin(Stdio::null());
    }
    let mut child = command
        .spawn()
        .map_err(|error| format!("cannot run {program}: {error}"))?;
    let printed = child
        .stdout
        .take()
        .map(|output| saved::read(output, OUTPUT_BYTES_MAX));
    let status = child.wait()?;
    if !status.success() {
        return Err(format!("it ended with {status}").into());
    }
    let output = printed
        .transpose()?
        .and_then(|printed| serde_json::from_slice::<ProcessOutput>(printed.expose()).ok())
        .filter(|output| output.version == 1)
        .ok_or("expected JSON with \"Version\": 1, AccessKeyId and SecretAccessKey")?;
    if let Some(time) = output
        .expiration
        .and_then(|time| time.parse::<jiff::Timestamp>().ok())
        && time.as_second() <= Env::system().clock.now().seconds()
    {
        return Err(format!("its credentials expired at {time}").into());
    }
    Ok(Credentials {
        access_key_id: output.access_key_id,
        secret_access_key: Secret::new(output.secret_access_key.into_bytes()),
        session_token: output
            .session_token
            .filter(|token| !token.is_empty())
            .map(Secret::new),
    })
}

fn read(path_variable: &str, default: &str) -> Result<BTreeMap<String, Section>, Failed> {
    let path = variable(path_variable).unwrap_or_else(|| default.to_owned());
    let path = input::path::expand(Path::new(""), Path::new(&path)).ok();
    let Some(path) = path.filter(|path| path.try_exists().unwrap_or(true)) else {
        return Ok(BTreeMap::new());
    };
    parse(&documents::read_text(&path, FILE_BYTES_MAX)?).map_err(|line| {
        FileFault::new(&path, "expected [section], or name = value below one")
            .at_line(line)
            .into()
    })
}

/// Returns the sections, or the number of an invalid line. Unlike in other INI files, a setting
/// that is indented below another belongs to it, and `#` in a value starts no comment.
fn parse(text: &str) -> Result<BTreeMap<String, Section>, usize> {
    let mut sections = BTreeMap::<String, Section>::new();
    let mut section = None;
    let mut parent: Option<(usize, String)> = None;
    for (number, line) in (1_usize..).zip(text.lines()) {
        let indent = line.len() - line.trim_start().len();
        let line = line.trim();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if let Some(header) = line.strip_prefix('[') {
            let words = header
                .split_once(']')
                .and_then(|(name, _)| shlex::split(name));
            section = Some(sections.entry(words.ok_or(number)?.join(" ")).or_default());
            parent = None;
            continue;
        }
        let (name, value) = line.split_once(['=', ':']).ok_or(number)?;
        let mut name = name.trim().to_ascii_lowercase();
        match &parent {
            Some((outer, parent)) if indent > *outer => name = format!("{parent}.{name}"),
            _ => parent = value.is_empty().then(|| (indent, name.clone())),
        }
        section
            .as_mut()
            .ok_or(number)?
            .insert(name, value.trim().to_owned());
    }
    Ok(sections)
}
