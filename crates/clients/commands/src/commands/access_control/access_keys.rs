//! Writes a user's settings file, and replaces an access key in two steps.

use std::io::Write;
use std::path::PathBuf;

use strongroom_aws::shape;
use strongroom_aws::strongroom::{
    AccessKeySummary, HolderType, RevokeAccessKeyRequest, RevokeAccessKeyResponse, Switch,
};
use strongroom_aws::time::iso8601;
use strongroom_base::Secret;
use strongroom_http_client::{RequestError, Service};

use super::{note, principals, say, sessions, texts, to_json};
use crate::BoxError;
use crate::api_client::{Api, ApiClient, Asked, IAM, element, unexpected};
use crate::commands::audit::source;
use crate::files::{self, Output, Readers};
use crate::input::identifier;
use crate::secrets::masks::Masking;
use crate::settings_file::{Ca, SettingsFile};

#[derive(clap::Args)]
pub(super) struct Destination {
    /// The settings file to write, or - for standard output [default: NAME.env]
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Replace that file if it exists
    #[arg(long)]
    force: bool,
    /// The server's URL as the user reaches it [default: the one that you use]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    #[command(flatten)]
    masking: Masking,
}

#[derive(clap::Args)]
pub(super) struct Rotate {
    /// The user
    #[arg(value_parser = identifier)]
    name: String,
    /// Delete the earlier key, once the new one has been used
    #[arg(long, conflicts_with_all = ["now", "output", "force", "url", "no_mask"])]
    finish: bool,
    /// Delete all earlier keys at once and end the user's sessions, because one is lost or has leaked
    #[arg(long)]
    now: bool,
    #[command(flatten)]
    destination: Destination,
    #[command(flatten)]
    api: Api,
}

/// A settings file that lacks only its access key.
pub(super) struct Draft {
    path: PathBuf,
    file: Output,
    endpoint: String,
    certificates: Vec<Vec<u8>>,
    masking: Masking,
}

impl Destination {
    /// Does everything that can fail locally, so call it before anything is created.
    pub(super) fn open(&self, api_client: &ApiClient, user: &str) -> Result<Draft, BoxError> {
        if !user
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "_+=,.@-".contains(letter))
        {
            return Err("a name has only letters, digits and the characters _+=,.@-".into());
        }
        let endpoint = match &self.url {
            Some(url) => crate::input::url(url)
                .map_err(|reason| format!("--url: {reason}"))?
                .to_string(),
            None => api_client.url()?,
        };
        let path = self
            .output
            .clone()
            .unwrap_or_else(|| format!("{user}.env").into());
        let file = if files::is_standard(&path) {
            Output::standard()?
        } else {
            files::check(&path, self.force.into())?;
            files::make(
                &path,
                Readers::Owner,
                self.force.into(),
                api_client.runtime(),
            )?
        };
        Ok(Draft {
            path,
            file,
            endpoint: endpoint.trim_end_matches('/').to_owned(),
            certificates: api_client.trusted_certificates()?,
            masking: self.masking.clone(),
        })
    }
}

impl Draft {
    /// Creates an access key and writes the file. A key that could not be saved is deleted again.
    pub(super) fn complete(
        mut self,
        api_client: &mut ApiClient,
        user: &str,
    ) -> Result<(), BoxError> {
        api_client.switch_to(IAM)?;
        let created = Secret::new(api_client.call_iam("CreateAccessKey", &[("UserName", user)])?);
        let id = element(created.expose(), "AccessKeyId")?;
        let secret = Secret::new(element(created.expose(), "SecretAccessKey")?);
        let script = SettingsFile {
            endpoint: &self.endpoint,
            region: api_client.current_region().as_str(),
            ca: match self.certificates.as_slice() {
                [] => Ca::System,
                certificates => Ca::Embedded(certificates),
            },
            access_key_id: &id,
            secret_access_key: secret.expose(),
        }
        .script();
        let hidden = self.masking.hide([secret.expose().as_str()].into_iter());
        let written = hidden.and_then(|()| {
            let bytes = script.expose().as_bytes();
            self.file.write_all(bytes).map_err(BoxError::from)
        });
        if let Err(error) = written.and_then(|()| self.file.finish()) {
            delete(api_client, user, &id).map_err(|other| {
                format!("{error}\n  and access key {id} could not be deleted: {other}")
            })?;
            return Err(error);
        }
        if !files::is_standard(&self.path) {
            note(&format!(
                "Wrote {}, with access key {id}. Pass it on privately, and delete your copy. \
                 Its owner runs: strongroom profile add NAME FILE",
                self.path.display()
            ));
        }
        if ["//127.", "//localhost", "//[::1]"]
            .iter()
            .any(|host| self.endpoint.contains(host))
        {
            note(&format!(
                "It names {}, which works only on this machine. For another, edit it or use --url.",
                self.endpoint
            ));
        }
        Ok(())
    }
}

pub(super) fn rotate(arguments: &Rotate) -> Result<(), BoxError> {
    let mut api_client = source::open(&arguments.api, None)?;
    let user = principals::find(&mut api_client, Some(HolderType::User), &arguments.name)?;
    let name = user.name.as_str();
    let mut keys = user
        .access_keys
        .ok_or("you need iam:ListAccessKeys and iam:GetAccessKeyLastUsed on this user")?
        .0;
    api_client.switch_to(IAM)?;
    if arguments.finish {
        return finish(&mut api_client, name, &keys);
    }
    if keys.len() > 1 && !arguments.now {
        return Err(format!("{name} already has two access keys; complete that replacement with --finish, or replace both with --now").into());
    }
    let draft = arguments.destination.open(&api_client, name)?;
    if keys.len() > 1 {
        // The caller's own key must last until its replacement is saved.
        keys.sort_by_key(|key| api_client.signs_with(key.id.as_str()));
        delete(&mut api_client, name, keys.remove(0).id.as_str())?;
    }
    draft.complete(&mut api_client, name)?;
    match keys.first() {
        Some(old) if arguments.now => revoke(&mut api_client, name, old.id.as_str())?,
        Some(_) => note(&format!(
            "The earlier key still works. Once all clients have the new one, run: strongroom user rotate-key {name} --finish"
        )),
        // A key that was deleted through IAM has left its sessions. The new file is the purpose
        // here, so an older server is no reason to fail.
        None if arguments.now => {
            api_client.switch_to(Service::STRONGROOM)?;
            if let Err(error) = sessions::end(&mut api_client, HolderType::User, name) {
                note(&format!("Sessions of earlier keys may stay valid: {error}"));
            }
        }
        None => {}
    }
    Ok(())
}

/// Deletes the last earlier key and ends the user's sessions in one call, because that key may be
/// the caller's own.
fn revoke(api_client: &mut ApiClient, user: &str, id: &str) -> Result<(), BoxError> {
    const OPERATION: &str = "RevokeAccessKey";
    let input = RevokeAccessKeyRequest {
        user: user.into(),
        access_key_id: id.into(),
        is_deactivation: None,
        is_for_all_sessions: Some(Switch(true)),
    };
    api_client.switch_to(Service::STRONGROOM)?;
    let response: RevokeAccessKeyResponse = match api_client.try_call(OPERATION, &to_json(&input)?)
    {
        Ok(output) => shape::decode(output.to_string().as_bytes()).map_err(|_| unexpected())?,
        // A leaked key must not outlast the command, whatever the server's version.
        Err(RequestError::Refused { code, .. }) if code.starts_with("UnknownOperation") => {
            api_client.switch_to(IAM)?;
            delete(api_client, user, id)?;
            return Err(format!("the keys are replaced, but this server cannot end their sessions; upgrade it, or remove {user} and add it again").into());
        }
        Err(error) => return Err(api_client.explained(&error, &Asked::of(OPERATION))),
    };
    note(&format!("Deleted access key {id}."));
    texts(&response.notes).for_each(note);
    if !response.have_sessions_ended.0 {
        return Err("the keys are replaced, but their sessions have not ended".into());
    }
    note(&format!("Ended the sessions of {user}."));
    Ok(())
}

fn finish(
    api_client: &mut ApiClient,
    user: &str,
    keys: &[AccessKeySummary],
) -> Result<(), BoxError> {
    let [old, new] = keys else {
        return Err(format!(
            "{user} has no second access key; run this command without --finish first"
        )
        .into());
    };
    let Some(new_use) = new.last_used.filter(|_| new.is_active.0) else {
        return Err(format!(
            "the new key {} is inactive or has not been used, so nothing was deleted; load its file and run `strongroom whoami`",
            new.id.as_str()
        )
        .into());
    };
    if let Some(old_use) = old
        .last_used
        .filter(|old_use| old.is_active.0 && old_use.0 > new_use.0)
    {
        return Err(format!(
            "the earlier key was used after the new one, at {}, so nothing was deleted; move that client to the new key",
            iso8601(old_use.0)
        )
        .into());
    }
    delete(api_client, user, old.id.as_str())?;
    say(&format!(
        "{user} now has only access key {}.",
        new.id.as_str()
    ))
}

fn delete(api_client: &mut ApiClient, user: &str, id: &str) -> Result<(), BoxError> {
    api_client.call_iam(
        "DeleteAccessKey",
        &[("UserName", user), ("AccessKeyId", id)],
    )?;
    note(&format!("Deleted access key {id}."));
    Ok(())
}
