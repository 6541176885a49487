//! `strongroom run`. The program replaces this process, so it keeps the process ID and receives
//! signals directly. This process waits for it instead on Windows, and if it has files to remove.

mod inherited;
mod secret_files;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::process::{Command, ExitCode};
use std::time::Duration;

use strongroom_aws::time::typed;
use strongroom_base::{Env, Secret};
use strongroom_credentials::github;

use crate::api_client::{Api, ApiClient};
use crate::private_folder::PrivateFolder;
use crate::secrets::environment::{Environment, Naming, Variables, is_variable};
use crate::secrets::masks::Masking;
use crate::secrets::{self, Content, Partial, Secrets, parameters};
use crate::{BoxError, input, output, platform};

// The exit statuses of env(1).
const NOT_STARTED: u8 = 125;
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;

#[derive(clap::Args)]
pub struct Arguments {
    /// A secret to pass; may be repeated
    ///
    /// Each field of a JSON object becomes a variable. Another value is named after the secret:
    /// shop/api-key sets API_KEY. VARIABLE= chooses the name, and #FIELD selects one field.
    #[arg(short, long, value_name = "[VARIABLE=]NAME[#FIELD]", value_parser = reference, required_unless_present_any = ["prefix", "parameter_path", "file"])]
    secret: Vec<Reference>,
    /// A secret whose variables replace those of all others; may be repeated, and the last one wins
    #[arg(long = "override", value_name = "[VARIABLE=]NAME[#FIELD]", value_parser = reference)]
    overrides: Vec<Reference>,
    /// A secret to pass as a private file, whose path is in VARIABLE; may be repeated
    ///
    /// This command then stays as the program's parent, passes on signals, and removes the file at
    /// the end. If it gets SIGKILL, the next such command does. On Linux, the file is in memory.
    #[arg(long, value_name = "VARIABLE=NAME[#FIELD]", value_parser = file_reference)]
    file: Vec<(String, Reference)>,
    /// Pass each secret below this prefix, named by the rest of its name; may be repeated
    #[arg(long, value_parser = secrets::prefix)]
    prefix: Vec<String>,
    /// Pass each parameter below this path, named by the rest of its name; may be repeated
    #[arg(long, value_name = "PATH", value_parser = input::identifier)]
    parameter_path: Vec<String>,
    #[command(flatten)]
    partial: Partial,
    /// Let the program use your AWS credentials, endpoints, Region, CA and profiles, your login and
    /// your Vault token
    ///
    /// It can then read every secret that you can, and sends its AWS calls where you do.
    #[arg(long)]
    pass_credentials: bool,
    /// Do not pass on your credentials; this is the default
    #[arg(long, hide = true, conflicts_with = "pass_credentials")]
    clean_env: bool,
    /// Keep trying for this long, such as 30s or 2m, while the server is stopped, sealed or starting
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    wait: Option<u32>,
    #[command(flatten)]
    naming: Naming,
    #[command(flatten)]
    masking: Masking,
    #[command(flatten)]
    api: Api,
    /// The program and its arguments
    #[arg(required = true, last = true)]
    program: Vec<OsString>,
}

#[derive(Clone)]
struct Reference {
    variable: Option<String>,
    name: String,
    field: Option<String>,
}

/// Reads each secret once: its fields, such as a user and a password, must be of the same version.
struct Reader {
    secrets: Secrets,
    /// The name and the value, by the name or ARN in the options.
    known: BTreeMap<String, (String, Content)>,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let (mut command, folder) = match prepare(arguments) {
        Ok(prepared) => prepared,
        Err(error) => return output::exit_code(&*error, NOT_STARTED.into()),
    };
    let error = match folder {
        None => platform::hand_over(&mut command),
        Some(folder) => {
            let ended = platform::supervise(&mut command);
            drop(folder);
            match ended {
                Ok(status) => platform::exit_with(status),
                Err(error) => error,
            }
        }
    };
    output::note(&format!(
        "strongroom: cannot run {}: {error}",
        command.get_program().display()
    ));
    match error.kind() {
        ErrorKind::NotFound => NOT_FOUND.into(),
        _ => NOT_EXECUTABLE.into(),
    }
}

fn prepare(arguments: &Arguments) -> Result<(Command, Option<PrivateFolder>), BoxError> {
    platform::hide_memory()?;
    let mut environment = Environment::new(&arguments.naming);
    let start = Env::system().clock.monotonic();
    let patience = arguments
        .wait
        .map(|seconds| (start, Duration::from_secs(seconds.into())));
    let (mut api_client, mut overrides, mut files) = (None, Variables::new(), Vec::new());
    let of_files = arguments.file.iter().map(|(_, reference)| reference);
    let first = arguments
        .secret
        .iter()
        .chain(&arguments.overrides)
        .chain(of_files)
        .next();
    if first.is_some() || !arguments.prefix.is_empty() {
        let name = first.map_or("", |secret| &secret.name);
        let mut reader = Reader {
            secrets: Secrets(arguments.api.open_secrets(name)?.waiting(patience)),
            known: BTreeMap::new(),
        };
        reader.add_secrets(arguments, &mut environment)?;
        for reference in &arguments.overrides {
            let mut layer = Environment::new(&arguments.naming);
            reader.add(reference, &mut layer)?;
            overrides.extend(layer.finish()?);
        }
        for (variable, reference) in &arguments.file {
            if overrides.contains_key(variable) {
                return Err(format!("both --file and --override set {variable}; omit one").into());
            }
            // This finds a variable that is set twice. The path follows when the file exists.
            environment.set(&reference.name, variable, &Content::of_text(""));
            files.push((variable.clone(), reader.value(reference)?));
        }
        api_client = Some(reader.secrets.0);
    }
    if !arguments.parameter_path.is_empty() {
        let opened = match api_client {
            Some(api_client) => arguments.api.open_parameters_after(api_client)?,
            None => arguments.api.open_parameters()?,
        };
        let mut opened = opened.waiting(patience);
        add_parameters(arguments, &mut opened, &mut environment)?;
        api_client = Some(opened);
    }
    let is_job = api_client
        .as_ref()
        .is_some_and(|api_client| api_client.source() == github::SOURCE);
    // Its runtime ends here, so that no other thread takes the signals of a program.
    drop(api_client);
    let mut variables = environment.finish()?;
    variables.extend(overrides);
    let texts = variables.values().map(|value| value.expose().as_str());
    let of_files = files.iter().filter_map(|(_, content)| content.text());
    arguments.masking.hide(texts.chain(of_files))?;
    let mut command = command(arguments, &variables, is_job)?;
    let folder = (!files.is_empty()).then(|| secret_files::write(files, &mut command));
    Ok((command, folder.transpose()?))
}

/// `is_job` says that the token of a job of GitHub Actions has read the secrets.
fn command(
    arguments: &Arguments,
    variables: &Variables,
    is_job: bool,
) -> Result<Command, BoxError> {
    let (program, words) = arguments.program.split_first().ok_or("name a program")?;
    let mut command = platform::command(program);
    command.args(words);
    let is_clean = arguments.clean_env || !arguments.pass_credentials;
    if is_clean {
        inherited::withhold(&mut command);
    }
    if is_clean && is_job {
        for name in github::REQUEST_VARIABLES {
            command.env_remove(name);
        }
    }
    for (name, value) in variables {
        let is_withheld = is_clean && inherited::is_setting(name);
        if std::env::var_os(name).is_some() && !is_withheld {
            output::note(&format!(
                "strongroom: a secret replaces the variable {name}"
            ));
        }
        command.env(name, value.expose());
    }
    Ok(command)
}

impl Reader {
    fn add_secrets(
        &mut self,
        arguments: &Arguments,
        environment: &mut Environment<'_>,
    ) -> Result<(), BoxError> {
        for prefix in &arguments.prefix {
            let values = self.secrets.get_all(prefix, &arguments.partial, |name| {
                Err(format!("{name} has no value; store one, or delete the secret").into())
            })?;
            environment.add_all(prefix, &values);
        }
        let mut references = arguments.secret.iter();
        references.try_for_each(|reference| self.add(reference, environment))
    }

    fn add(
        &mut self,
        reference: &Reference,
        environment: &mut Environment<'_>,
    ) -> Result<(), BoxError> {
        let value = self.value(reference)?;
        let (name, _) = self.get(&reference.name)?;
        match (&reference.variable, &reference.field) {
            (None, None) => environment.add_secret(name, &value),
            (None, Some(field)) => environment.add_all(name, &[(field.clone(), value)]),
            (Some(variable), _) => environment.set(name, variable, &value),
        }
        Ok(())
    }

    /// Returns the field that `reference` selects, or else the whole value.
    fn value(&mut self, reference: &Reference) -> Result<Content, BoxError> {
        let (name, content) = self.get(&reference.name)?;
        match (&reference.field, content) {
            (Some(field), _) => content.field(name, field),
            (None, Content::Text(text)) => Ok(Content::of_text(text.expose())),
            (None, Content::Binary(bytes)) => {
                Ok(Content::Binary(Secret::new(bytes.expose().clone())))
            }
        }
    }

    fn get(&mut self, id: &str) -> Result<&(String, Content), BoxError> {
        Ok(match self.known.entry(id.to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(free) => free.insert(self.secrets.get(id)?),
        })
    }
}

fn add_parameters(
    arguments: &Arguments,
    api_client: &mut ApiClient,
    environment: &mut Environment<'_>,
) -> Result<(), BoxError> {
    for path in &arguments.parameter_path {
        let found = parameters::get_all(api_client, path)?;
        if found.is_partial && !arguments.partial.is_allowed {
            return Err(format!(
                "a policy denies you some parameters below {path}\n  \
                 to start the program without them, pass --allow-partial"
            )
            .into());
        }
        environment.add_all(path, &found.values);
    }
    Ok(())
}

fn seconds(text: &str) -> Result<u32, &'static str> {
    let time = text.parse().ok().map(Duration::from_secs);
    let time = time.or_else(|| typed::duration(text));
    time.and_then(|time| u32::try_from(time.as_secs()).ok())
        .filter(|seconds| (1..=86_400).contains(seconds))
        .ok_or("expected a duration from 1s to 1d, such as 30s or 2m")
}

fn file_reference(text: &str) -> Result<(String, Reference), &'static str> {
    let mut reference = reference(text)?;
    let variable = reference.variable.take();
    Ok((
        variable.ok_or("name the variable for the path, as in TLS_KEY=shop/key")?,
        reference,
    ))
}

fn reference(text: &str) -> Result<Reference, &'static str> {
    let (variable, rest) = match text.split_once('=') {
        Some((variable, rest)) if is_variable(variable) => (Some(variable.to_owned()), rest),
        _ => (None, text),
    };
    let (name, field) = match rest.split_once('#') {
        Some((name, field)) => (name, Some(field.to_owned())),
        None => (rest, None),
    };
    Ok(Reference {
        variable,
        name: input::identifier(name)?,
        field,
    })
}
