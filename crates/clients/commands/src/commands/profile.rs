//! `strongroom profile`: named servers, as profiles in `~/.aws`.
//!
//! INVARIANT: a profile never has its key without its endpoint, because its calls would go to AWS.
//! So the endpoint is written first, and removed last.

mod shared_file;

use std::io::Write;
use std::path::{Path, PathBuf};

use serde::Serialize;
use strongroom_base::Secret;
use strongroom_base::durable::Draft;
use strongroom_credentials::profile::{self, CONFIG_FILE, Profile};
use strongroom_http_client::roots;

use crate::api_client::{variable, without_login};
use crate::confirmation::{self, Confirmation};
use crate::settings_file::ca_file_name;
use crate::settings_file::reading::{Script, find_ca};
use crate::table::table;
use crate::{BoxError, files, input, json, output, platform};
use shared_file::{SharedFile, lock};

const NAME_LENGTH_MAX: usize = 64;
const REMOVAL: Confirmation = Confirmation {
    warning: "This machine loses the profile's access key, which stays valid on the server.",
    question: "Remove the profile?",
    declined: "the profile was not removed",
    action: "remove it",
};

#[derive(clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Turn a settings file from `user add` into a profile
    ///
    /// The server goes to ~/.aws/config, and the access key to ~/.aws/credentials. Other profiles and
    /// all comments stay, and only commands that name the profile use it.
    Add {
        /// The name of the profile, such as staging
        #[arg(value_parser = name)]
        name: String,
        /// The settings, such as dave.env, or - for standard input
        file: PathBuf,
        /// Replace a profile of this name, as after `user rotate-key`
        #[arg(long)]
        force: bool,
    },
    /// List the profiles that name a server
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove a profile that names a server
    Remove {
        /// The name of the profile
        #[arg(value_parser = name)]
        name: String,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    name: String,
    endpoint: String,
    region: Option<String>,
}

/// The certificates that a new profile trusts.
struct Ca {
    path: PathBuf,
    /// The content to write there, unless the file belongs to a server on this machine.
    pem: Option<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    platform::forbid_dumps()?;
    match &arguments.action {
        Action::Add { name, file, force } => add(name, file, (*force).into()),
        Action::List { json } => list(*json),
        Action::Remove { name, yes } => remove(name, *yes),
    }
}

fn add(name: &str, file: &Path, existing: files::Existing) -> Result<(), BoxError> {
    let script = Script::read(file)?;
    let setting = |variable: &str| {
        let is_word =
            |text: &&str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
        let value = script.get(variable).filter(is_word);
        value.ok_or_else(|| {
            format!(
                "{} has no valid {variable}; ask for the whole file",
                file.display()
            )
        })
    };
    let (endpoint, region) = (setting("AWS_ENDPOINT_URL")?, setting("AWS_REGION")?);
    input::url(endpoint).map_err(|reason| format!("AWS_ENDPOINT_URL: {reason}"))?;
    strongroom_base::input::region(region).map_err(|_| "AWS_REGION is not a valid Region")?;
    let mut key = Secret::new(format!(
        "[{name}]\naws_access_key_id = {}\naws_secret_access_key = {}\n",
        setting("AWS_ACCESS_KEY_ID")?,
        setting("AWS_SECRET_ACCESS_KEY")?
    ));
    if script.get("AWS_SESSION_TOKEN").is_some() {
        let token = setting("AWS_SESSION_TOKEN")?;
        key.expose_mut()
            .extend(["aws_session_token = ", token, "\n"]);
    }

    let (_lock, folder) = lock()?;
    let (config, credentials) = SharedFile::open_both()?;
    let ca = Ca::find(&script, file, &folder)?;
    let bundle = ca
        .as_ref()
        .map(Ca::setting)
        .transpose()?
        .unwrap_or_default();
    // The SDK for Go ignores a profile's `endpoint_url` while it obtains a role's credentials.
    let server = format!(
        "[profile {name}]\nendpoint_url = {endpoint}\nregion = {region}\n{bundle}\
         services = strongroom-{name}\n\
         [services strongroom-{name}]\nsts =\n  endpoint_url = {endpoint}\n"
    );
    if config.contradicts(&server) || credentials.contradicts(key.expose()) {
        let known = Profile::load(name).ok().and_then(|it| it.endpoint("kms"));
        let known = known.ok_or_else(|| {
            format!("the profile {name} exists, but not for a server; nothing was changed\n  choose another name")
        })?;
        if existing == files::Existing::Stays {
            return Err(format!(
                "the profile {name} exists, for {}; nothing was changed\n  \
                 choose another name, or discard its settings and access key with --force",
                without_login(&known)
            )
            .into());
        }
    }
    ca.as_ref().map(Ca::save).transpose()?;
    let sections = sections_of(name);
    let drafts = [
        config.draft(&sections, &server)?,
        credentials.draft(&[name], key.expose())?,
    ];
    drafts
        .into_iter()
        .try_for_each(shared_file::Change::apply)?;
    output::note(&format!(
        "Added the profile {name}, for {}. Try it, and then delete the settings file:\n  \
         strongroom --profile {name} whoami",
        without_login(endpoint)
    ));
    if variable("AWS_ENDPOINT_URL").is_some_and(|url| url != endpoint) {
        output::note(
            "strongroom: warning: in this shell, AWS_ENDPOINT_URL overrules the profile's server for \
             the AWS CLI and SDKs; use a new shell",
        );
    }
    Ok(())
}

fn list(is_json: bool) -> Result<(), BoxError> {
    let mut listed = Vec::new();
    for section in profile::read(CONFIG_FILE)?.keys() {
        let name = section.strip_prefix("profile ");
        let Some(name) = name.or((section == "default").then_some("default")) else {
            continue;
        };
        match Profile::load(name) {
            Ok(profile) => listed.extend(profile.endpoint("kms").map(|url| Listed {
                name: name.to_owned(),
                endpoint: without_login(&url),
                region: profile.get("region"),
            })),
            Err(error) => output::note(&format!("strongroom: warning: {error}")),
        }
    }
    if is_json {
        return Ok(json::print(&serde_json::to_value(listed)?)?);
    }
    let rows = listed
        .into_iter()
        .map(|it| [it.name, it.endpoint, it.region.unwrap_or_default()]);
    Ok(output::print(&table(
        ["PROFILE", "SERVER", "REGION"],
        &Vec::from_iter(rows),
    ))?)
}

fn remove(name: &str, is_confirmed: bool) -> Result<(), BoxError> {
    let server = || {
        let endpoint = Profile::load(name)?
            .endpoint("kms")
            .map(|url| without_login(&url));
        let unnamed = format!("the profile {name} names no server, and was not removed");
        endpoint.ok_or(BoxError::from(unnamed))
    };
    if !is_confirmed {
        confirmation::name_server(&server()?);
        REMOVAL.require()?;
    }
    let _lock = lock()?;
    let endpoint = server()?;
    let (config, credentials) = SharedFile::open_both()?;
    let [own, services] = sections_of(name);
    // A profile that assumes a role may share the services, and would otherwise stop working.
    let is_shared = profile::read(CONFIG_FILE)?
        .iter()
        .any(|(section, settings)| {
            *section != own && settings.get("services") == Some(&format!("strongroom-{name}"))
        });
    let sections = if is_shared {
        vec![own]
    } else {
        vec![own, services]
    };
    let drafts = [
        credentials.draft(&[name], "")?,
        config.draft(&sections, "")?,
    ];
    drafts
        .into_iter()
        .try_for_each(shared_file::Change::apply)?;
    output::note(&format!("Removed the profile {name}, for {endpoint}."));
    Ok(())
}

fn sections_of(name: &str) -> [String; 2] {
    [
        format!("profile {name}"),
        format!("services strongroom-{name}"),
    ]
}

impl Ca {
    /// A copy in `folder` outlasts the settings file.
    fn find(script: &Script, file: &Path, folder: &Path) -> Result<Option<Self>, BoxError> {
        let pem = match (
            &script.embedded_ca,
            script.get("AWS_CA_BUNDLE").map(Path::new),
        ) {
            (Some(pem), _) => pem.clone(),
            (None, None) => return Ok(None),
            (None, Some(named)) => {
                let path = find_ca(named, file)?;
                roots(&path)?;
                if path == named {
                    return Ok(Some(Self { path, pem: None }));
                }
                let certificates = strongroom_http_client::certificates(&path)?;
                let encode = |der| strongroom_aws::pem::encode("CERTIFICATE", der);
                certificates
                    .iter()
                    .map(|der| encode(der.as_ref()))
                    .collect()
            }
        };
        Ok(Some(Self {
            path: folder.join(ca_file_name(&pem)),
            pem: Some(pem),
        }))
    }

    fn setting(&self) -> Result<String, BoxError> {
        let path = self
            .path
            .to_str()
            .filter(|path| !path.contains(char::is_control));
        Ok(format!(
            "ca_bundle = {}\n",
            path.ok_or("the path of the CA is not plain text")?
        ))
    }

    fn save(&self) -> Result<(), BoxError> {
        let Some(pem) = &self.pem else { return Ok(()) };
        let fault = |error| files::not_created(&self.path, &error);
        let mut draft = Draft::beside(&self.path, 0o644).map_err(fault)?;
        draft.write_all(pem.as_bytes()).map_err(fault)?;
        roots(draft.path())
            .map_err(|_| "the CA in the settings is damaged; ask for the whole file")?;
        Ok(draft.replace().map_err(fault)?)
    }
}

fn name(text: &str) -> Result<String, &'static str> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
    if text.eq_ignore_ascii_case("default") {
        return Err(
            "that profile would get all your other AWS calls; choose a name such as staging",
        );
    }
    match (1..=NAME_LENGTH_MAX).contains(&text.len()) && text.bytes().all(is_plain) {
        true => Ok(text.to_owned()),
        false => Err("a name has up to 64 letters, digits and the characters _-."),
    }
}
