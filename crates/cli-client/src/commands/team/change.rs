//! `strongroom allow` and `strongroom revoke`.

use strongroom_aws::shape::Shape;
use strongroom_aws::strongroom::{
    AccessSeconds, AllowAccessRequest, AssetList, AssetReference, AssetType, ChangeAccessResponse,
    PermissionLevel, RevokeAccessRequest, Switch,
};

use super::{call, duration, note, say, texts, to_json};
use crate::commands::audit::source;
use crate::customer::Api;
use crate::export::printable_lines;
use crate::input::identifier;
use crate::{Failed, output};

#[derive(clap::Args)]
pub struct Allow {
    #[command(flatten)]
    selection: Selection,
    /// End the access after this time, such as 8h or 30d
    #[arg(long = "for", value_name = "DURATION", value_parser = duration)]
    seconds: Option<u32>,
    /// Accept the names of secrets and parameters that do not exist yet
    #[arg(long)]
    future: bool,
}

#[derive(clap::Args)]
pub struct Revoke {
    #[command(flatten)]
    selection: Selection,
    /// Succeed even if other permissions still give some of the access
    #[arg(long)]
    keep_others: bool,
}

#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("resources").args(["key", "secret", "parameter"]).required(true).multiple(true)))]
#[command(group(clap::ArgGroup::new("values").args(["secret", "parameter"]).multiple(true)))]
struct Selection {
    /// A user, group or role; write role/NAME if the name is ambiguous
    #[arg(value_parser = identifier)]
    name: String,
    /// The alias, ID or ARN of a key; may be repeated
    #[arg(long, value_parser = identifier)]
    key: Vec<String>,
    /// A secret, or a prefix such as 'shop/*'; may be repeated
    #[arg(long, value_name = "NAME", value_parser = identifier)]
    secret: Vec<String>,
    /// A parameter, or a prefix such as '/shop/*'; may be repeated
    #[arg(long, value_name = "NAME", value_parser = identifier)]
    parameter: Vec<String>,
    /// Read the secrets and parameters
    #[arg(long, requires = "values")]
    read: bool,
    /// Read, create and change them
    #[arg(long, requires = "values")]
    write: bool,
    /// Read them, and list the names of all in the Region, as `run --prefix` must
    #[arg(long, requires = "values")]
    list: bool,
    /// Use the keys for all cryptographic operations
    #[arg(long = "use", requires = "key", conflicts_with = "encrypt_only")]
    full_use: bool,
    /// Encrypt, but not decrypt
    #[arg(long, requires = "key")]
    encrypt_only: bool,
    /// Create signatures or MACs
    #[arg(long, requires = "key")]
    sign: bool,
    /// Verify signatures or MACs
    #[arg(long, requires = "key")]
    verify: bool,
    /// Rotate, disable and delete the keys, but not use them
    #[arg(long, requires = "key")]
    administer: bool,
    /// Print the resulting policy, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    api: Api,
}

pub(crate) fn allow(
    Allow {
        selection,
        seconds,
        future,
    }: &Allow,
) -> Result<(), Failed> {
    let input = AllowAccessRequest {
        principal: selection.name.as_str().into(),
        resources: selection.resources(),
        own_access_key: None,
        duration_seconds: seconds.map(i32::try_from).transpose()?.map(AccessSeconds),
        is_future: Some(Switch(*future)),
        is_dry_run: Some(Switch(selection.dry_run)),
    };
    match selection.send("AllowAccess", &input)?.problems.0.is_empty() {
        true => Ok(()),
        false => Err("the permission is saved, but may not take full effect; remove the obstacle, or undo it with `strongroom revoke`".into()),
    }
}

pub(crate) fn revoke(
    Revoke {
        selection,
        keep_others,
    }: &Revoke,
) -> Result<(), Failed> {
    let input = RevokeAccessRequest {
        principal: selection.name.as_str().into(),
        resources: selection.resources(),
        own_access_key: None,
        shared_by: None,
        is_dry_run: Some(Switch(selection.dry_run)),
    };
    match selection
        .send("RevokeAccess", &input)?
        .problems
        .0
        .is_empty()
        || *keep_others
    {
        true => Ok(()),
        false => Err(
            "access may remain; remove the permissions above too, or accept them with --keep-others"
                .into(),
        ),
    }
}

impl Selection {
    fn resources(&self) -> AssetList {
        let of_values = [
            (self.read, PermissionLevel::Read),
            (self.write, PermissionLevel::Write),
            (self.list, PermissionLevel::List),
        ];
        let of_keys = [
            (self.full_use, PermissionLevel::Use),
            (self.encrypt_only, PermissionLevel::EncryptOnly),
            (self.sign, PermissionLevel::Sign),
            (self.verify, PermissionLevel::Verify),
            (self.administer, PermissionLevel::Administer),
        ];
        let mut all = Vec::new();
        for (kind, names, flags) in [
            (AssetType::Key, &self.key, of_keys.as_slice()),
            (AssetType::Secret, &self.secret, &of_values),
            (AssetType::Parameter, &self.parameter, &of_values),
        ] {
            let chosen = flags.iter().filter(|(is_set, _)| *is_set);
            let mut levels = Vec::from_iter(chosen.map(|(_, level)| Some(*level)));
            if levels.is_empty() {
                levels.push(None);
            }
            for name in names {
                let reference = |&level| AssetReference {
                    kind,
                    name: name.as_str().into(),
                    level,
                };
                all.extend(levels.iter().map(reference));
            }
        }
        AssetList(all)
    }

    fn send(&self, operation: &str, input: &impl Shape) -> Result<ChangeAccessResponse, Failed> {
        let first = self
            .key
            .iter()
            .chain(&self.secret)
            .chain(&self.parameter)
            .next();
        let mut customer = source::open(&self.api, first.map(String::as_str))?;
        let response: ChangeAccessResponse = call(&mut customer, operation, input)?;
        let principal = response.principal.as_str();
        if self.json {
            crate::json::print(&to_json(&response)?)?;
        } else if self.dry_run {
            let name = response.policy_name.as_str();
            match &response.policy {
                Some(policy) => {
                    note(&format!(
                        "The inline policy {name} of {principal} would be:"
                    ));
                    output::print(&printable_lines(&format!("{}\n", policy.as_str())))?;
                }
                None => note(&format!("{principal} would have no inline policy {name}.")),
            }
        } else if response.added.0.is_empty() && response.removed.0.is_empty() {
            say(&format!("The permissions of {principal} are unchanged."))?;
        } else {
            for (verb, permissions) in [
                ("Removed from", &response.removed),
                ("Added to", &response.added),
            ] {
                for permission in &permissions.0 {
                    say(&format!("{verb} {principal}: {permission}"))?;
                }
            }
        }
        texts(&response.notes)
            .chain(texts(&response.problems))
            .for_each(note);
        Ok(response)
    }
}
