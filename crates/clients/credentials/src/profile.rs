//! A named profile of `~/.aws/config` and `~/.aws/credentials` (AWS SDKs and Tools Reference Guide,
//! "Shared config and credentials files"). The profile `default` must be named like any other.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use serde::Deserialize;
use strongroom_base::{Env, FileFault, Secret, input, saved};
use strongroom_http_client::Credentials;

use super::role::{Identity, Proof, Role, RoleRequest, role_arn};
use super::selection::Context;
use super::settings::{IGNORE_LOGIN, WITHHELD};
use super::token::{TokenFile, TokenSource};
use super::variables::{ENDPOINT, PROFILE, STS_ENDPOINT, credentials, variable};
use crate::{BoxError, documents, platform};

/// The variable that names each file, and its default.
pub const CONFIG_FILE: [&str; 2] = ["AWS_CONFIG_FILE", "~/.aws/config"];
pub const CREDENTIALS_FILE: [&str; 2] = ["AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"];
const FILE_BYTES_MAX: u64 = 4 << 20;
const OUTPUT_BYTES_MAX: u64 = 64 << 10;
const PROCESS_POLL_PAUSE: Duration = Duration::from_millis(5);
const CHAIN_LENGTH_MAX: usize = 32;
/// The section whose settings apply to all others of its file.
const SHARED_SECTION: &str = "DEFAULT";
const TOKEN_FILE: &str = "web_identity_token_file";
/// Ignoring one of these would make the calls as another principal than the AWS CLI does.
const UNSUPPORTED: [&str; 3] = ["sso_session", "sso_start_url", "login_session"];

/// A nested setting has the name `parent.child`.
pub type Section = BTreeMap<String, String>;

pub struct Profile {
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
    pub fn load(name: &str) -> Result<Self, BoxError> {
        let config = read(CONFIG_FILE)?;
        let sections = [
            settings_of(&config, &config_section("profile", name)),
            settings_of(&read(CREDENTIALS_FILE)?, name),
        ];
        if sections.iter().all(Option::is_none) {
            if variable(IGNORE_LOGIN).is_some() {
                return Err(format!("the profile {name} was not found: {WITHHELD}").into());
            }
            return Err(format!(
                "the profile {name} does not exist\n  check --profile and {PROFILE}, or add \
                 [profile {name}] to ~/.aws/config or AWS_CONFIG_FILE with `strongroom profile add`"
            )
            .into());
        }
        let settings: Section = sections.into_iter().flatten().flatten().collect();
        let services = match settings.get("services") {
            Some(services) => settings_of(&config, &config_section("services", services))
                .ok_or_else(|| {
                    format!("the [services] section of the profile {name} is missing")
                })?,
            None => Section::new(),
        };
        let profile = Self {
            name: name.to_owned(),
            settings,
            services,
        };
        // The calls of such a profile would go to AWS.
        let hides_endpoint = |value: &String| value.contains("\nendpoint_url");
        if profile.endpoint("kms").is_none() && profile.settings.values().any(hides_endpoint) {
            return Err(format!(
                "endpoint_url in the profile {name} is indented, so it is part of the setting above \
                 it\n  remove the indentation"
            )
            .into());
        }
        Ok(profile)
    }

    /// Returns the endpoint for a service ID such as `kms`.
    pub fn endpoint(&self, service_id: &str) -> Option<String> {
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

    pub fn get(&self, setting: &str) -> Option<String> {
        self.settings
            .get(setting)
            .filter(|value| !value.is_empty())
            .cloned()
    }

    pub(super) fn has_credentials(&self) -> bool {
        ["aws_access_key_id", "credential_process", "role_arn"]
            .iter()
            .chain(&UNSUPPORTED)
            .any(|name| self.get(name).is_some())
    }

    /// Returns the principal for calls to `endpoint`.
    pub(super) fn identity(
        &self,
        endpoint: Option<&str>,
        context: &Context<'_>,
    ) -> Result<Identity, BoxError> {
        self.resolve(endpoint, context, &[])
    }

    /// `chain` has the profiles that lead to this one through `source_profile`.
    fn resolve(
        &self,
        endpoint: Option<&str>,
        context: &Context<'_>,
        chain: &[&str],
    ) -> Result<Identity, BoxError> {
        self.refuse(&UNSUPPORTED)?;
        let name = self.name.as_str();
        // As in the AWS CLI, a source with an access key ends the chain, so a profile can name itself.
        let ends_chain = !chain.is_empty() && self.get("aws_access_key_id").is_some();
        let Some(arn) = self.get("role_arn").filter(|_| !ends_chain) else {
            let own = self.endpoint(context.service_id);
            return self
                .credentials(endpoint.filter(|url| own.as_deref() != Some(url)), context)
                .map(Identity::Key);
        };
        self.refuse(&["mfa_serial"])?;
        if chain.contains(&name) || chain.len() == CHAIN_LENGTH_MAX {
            return Err(format!(
                "source_profile forms a loop or too long a chain: {} -> {name}\n  end it with a \
                 profile that has an access key, credential_process or {TOKEN_FILE}",
                chain.join(" -> ")
            )
            .into());
        }
        let proof = self.proof(endpoint, context, &[chain, &[name]].concat())?;
        let request = RoleRequest {
            arn: role_arn(arn)
                .map_err(|reason| format!("role_arn of the profile {name} {reason}"))?,
            session_name: self.get("role_session_name"),
            duration_seconds: self.get("duration_seconds"),
            external_id: self.get("external_id"),
        };
        Ok(Identity::Role(Box::new(Role { request, proof })))
    }

    fn proof(
        &self,
        endpoint: Option<&str>,
        context: &Context<'_>,
        chain: &[&str],
    ) -> Result<Proof<Identity>, BoxError> {
        let name = &self.name;
        match [TOKEN_FILE, "source_profile", "credential_source"].map(|setting| self.get(setting)) {
            [Some(file), None, None] => {
                TokenFile::new(TOKEN_FILE, &file).map(|file| Proof::Token(TokenSource::File(file)))
            }
            [None, Some(source), None] => Self::load(&source)
                .map_err(|error| format!("source_profile of the profile {name}: {error}"))?
                .resolve(endpoint, context, chain)
                .map(Proof::Signature),
            [None, None, Some(source)] if source.eq_ignore_ascii_case("Environment") => {
                let key = credentials(context.variable).ok_or_else(|| {
                    format!("the profile {name} needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; set them, or use source_profile")
                })?;
                Ok(Proof::Signature(Identity::Key(key)))
            }
            _ => Err(format!(
                "the profile {name} has role_arn, so it needs exactly one of source_profile, \
                 {TOKEN_FILE} and credential_source = Environment"
            )
            .into()),
        }
    }

    fn refuse(&self, settings: &[&str]) -> Result<(), BoxError> {
        let name = &self.name;
        match settings.iter().find(|setting| self.get(setting).is_some()) {
            Some(setting) => Err(format!(
                "the profile {name} has {setting}, which this command does not support\n  with AWS CLI 2, use another \
                 profile with: credential_process = aws configure export-credentials --profile {name}"
            ).into()),
            None => Ok(()),
        }
    }

    /// Returns the credentials, for the profile's own endpoint or for `other_endpoint`.
    fn credentials(
        &self,
        other_endpoint: Option<&str>,
        context: &Context<'_>,
    ) -> Result<Credentials, BoxError> {
        let name = &self.name;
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
             aws_secret_access_key, credential_process or role_arn, or run `strongroom login --profile {name}`"
            )
        })?;
        run_process(&line, other_endpoint, context.process_time_max).map_err(|reason| {
            format!("the credential_process of the profile {name}: {reason}").into()
        })
    }
}

fn run_process(
    line: &str,
    other_endpoint: Option<&str>,
    time_max: Option<Duration>,
) -> Result<Credentials, BoxError> {
    let words = platform::split_command_line(line).unwrap_or_default();
    let (program, arguments) = words.split_first().ok_or("a quote is not closed")?;
    let mut command = platform::command(program);
    command.args(arguments).stdout(Stdio::piped());
    // A process that read the same profile would start itself again.
    command.env_remove(PROFILE);
    // `strongroom credentials` compares these variables with the endpoint of its login.
    let [of_kms, of_all] = ENDPOINT;
    command
        .env_remove(of_kms)
        .env_remove(of_all)
        .env_remove(STS_ENDPOINT);
    command.envs(other_endpoint.map(|url| (of_kms, url)));
    // Piped input belongs to this command.
    if !io::stdin().is_terminal() {
        command.stdin(Stdio::null());
    }
    let mut child = command
        .spawn()
        .map_err(|error| format!("cannot run {program}: {error}"))?;
    let output = child.stdout.take().ok_or("it has no output")?;
    let reader = thread::Builder::new().spawn(|| saved::read_text(output, OUTPUT_BYTES_MAX))?;
    if let Some(time_max) = time_max {
        end_within(&mut child, &reader, time_max)?;
    }
    let printed = reader.join().map_err(|_| "its output cannot be read")?;
    // The program that has loaded the PKCS#11 library may reap children itself. The output then
    // decides alone.
    if let Ok(status) = child.wait()
        && !status.success()
    {
        return Err(format!("it ended with {status}").into());
    }
    let printed = printed.map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => {
            io::Error::other("its output is not text; make it print UTF-8")
        }
        _ => error,
    })?;
    let output = serde_json::from_str::<ProcessOutput>(printed.expose())
        .ok()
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

/// Waits for `child` and the end of its output, and kills it when the time is up.
fn end_within<T>(
    child: &mut Child,
    reader: &JoinHandle<T>,
    time_max: Duration,
) -> Result<(), BoxError> {
    let clock = Env::system().clock;
    let start = clock.monotonic();
    while !reader.is_finished() || matches!(child.try_wait(), Ok(None)) {
        if clock.monotonic().since(start) >= time_max {
            // The ID of a child that was reaped elsewhere may belong to another process by now.
            if matches!(child.try_wait(), Ok(None)) {
                let _ended = child.kill().and_then(|()| child.wait());
            }
            return Err(format!("it did not end within {} seconds", time_max.as_secs()).into());
        }
        #[allow(
            clippy::disallowed_methods,
            reason = "std cannot wait for a child with a timeout"
        )]
        thread::sleep(PROCESS_POLL_PAUSE);
    }
    Ok(())
}

/// Returns the path of [`CONFIG_FILE`] or [`CREDENTIALS_FILE`], unless there is no home folder.
pub fn path_of([path_variable, default]: [&str; 2]) -> Option<PathBuf> {
    let path = variable(path_variable).unwrap_or_else(|| default.to_owned());
    input::path::expand(Path::new(""), Path::new(&path)).ok()
}

/// Returns the sections of [`CONFIG_FILE`] or [`CREDENTIALS_FILE`].
pub fn read(file: [&str; 2]) -> Result<BTreeMap<String, Section>, BoxError> {
    let path = path_of(file);
    let Some(path) = path.filter(|path| path.try_exists().unwrap_or(true)) else {
        return Ok(BTreeMap::new());
    };
    parse(&documents::read_text(&path, FILE_BYTES_MAX)?, file).map_err(|line| {
        FileFault::new(&path, "expected [section], or name = value below one")
            .at_line(line)
            .into()
    })
}

/// Returns the sections, or the number of an invalid line, by the rules of botocore. A line that is
/// indented below a setting continues its value, or is a nested setting if that value is empty.
/// `#` in a value starts no comment.
pub fn parse(text: &str, file: [&str; 2]) -> Result<BTreeMap<String, Section>, usize> {
    let mut sections = BTreeMap::<String, Section>::new();
    let mut headers = BTreeMap::new();
    let mut section: Option<&mut Section> = None;
    let mut previous: Option<(usize, String)> = None;
    let lines = (1_usize..).zip(text.lines());
    let lines = lines.flat_map(|(number, line)| line.split('\r').map(move |part| (number, part)));
    for (number, line) in lines {
        let indent = line.chars().take_while(|it| it.is_whitespace()).count();
        let line = line.trim();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if let Some((_, parent)) = previous.as_ref().filter(|(outer, _)| indent > *outer) {
            let settings = section.as_mut().ok_or(number)?;
            if let Some(value) = settings.get_mut(parent).filter(|value| !value.is_empty()) {
                value.extend(["\n", line]);
            } else {
                let (name, value) = line.split_once('=').ok_or(number)?;
                let name = format!("{parent}.{}", name.trim().to_ascii_lowercase());
                settings.insert(name, value.trim().to_owned());
            }
        } else if let Some(name) = section_name(line, file) {
            let settings = sections.entry(name.clone()).or_default();
            // Another spelling of a name replaces the section, whereas the same one continues it.
            if headers.insert(name, header(line)) != Some(header(line)) {
                settings.clear();
            }
            section = Some(settings);
            previous = None;
        } else {
            let (name, value) = line.split_once(['=', ':']).ok_or(number)?;
            let name = name.trim().to_ascii_lowercase();
            let settings = section.as_mut().ok_or(number)?;
            settings.insert(name.clone(), value.trim().to_owned());
            previous = Some((indent, name));
        }
    }
    Ok(sections)
}

/// Returns the name in a line such as `[profile "a"] # comment`. Quotes count only in the profiles
/// and services of [`CONFIG_FILE`]. Its unrelated sections keep their brackets, so that they
/// cannot be taken for those.
pub fn section_name(line: &str, file: [&str; 2]) -> Option<String> {
    let header = header(line)?;
    if file == CREDENTIALS_FILE || ["default", SHARED_SECTION].contains(&header) {
        return Some(header.to_owned());
    }
    let mut kinds = ["profile", "services"].into_iter();
    let kind = kinds.find(|kind| header.starts_with(*kind));
    // `shlex` would take `#` for the start of a comment.
    let words = shlex::split(&header.replace('#', "\0"));
    Some(match (kind, words.as_deref()) {
        (Some(kind), Some([_, name])) => config_section(kind, &name.replace('\0', "#")),
        _ => format!("[{header}]"),
    })
}

fn header(line: &str) -> Option<&str> {
    let (text, _) = line.strip_prefix('[')?.rsplit_once(']')?;
    (!text.is_empty()).then_some(text)
}

fn config_section(kind: &str, name: &str) -> String {
    match (kind, name) {
        ("profile", "default") => name.to_owned(),
        _ => format!("{kind} {name}"),
    }
}

/// Returns the settings of a section, with those that it takes from [`SHARED_SECTION`].
fn settings_of(sections: &BTreeMap<String, Section>, name: &str) -> Option<Section> {
    let own = sections.get(name).filter(|_| name != SHARED_SECTION)?;
    let mut settings = sections.get(SHARED_SECTION).cloned().unwrap_or_default();
    settings.retain(|setting, _| !own.contains_key(setting.split('.').next().unwrap_or_default()));
    settings.extend(own.clone());
    Some(settings)
}
