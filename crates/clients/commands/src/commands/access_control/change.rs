//! `strongroom allow` and `strongroom revoke`.

use std::mem::take;

use strongroom_aws::shape::Shape;
use strongroom_aws::strongroom::{
    AccessNarrowing, AccessSeconds, AllowAccessRequest, AssetList, AssetReference, AssetType,
    ChangeAccessResponse, PermissionLevel, RevokeAccessRequest, Switch,
};

use super::shares::Shares;
use super::{call, duration, note, say, texts, to_json};
use crate::api_client::{Api, ApiClient};
use crate::commands::audit::source;
use crate::export::printable_lines;
use crate::input::identifier;
use crate::{BoxError, output};

#[derive(clap::Args)]
pub struct Allow {
    #[command(flatten)]
    selection: Selection,
    /// End the access after this time, such as 8h or 30d
    #[arg(long = "for", value_name = "DURATION", value_parser = duration, conflicts_with = "own_access_key")]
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
    /// Remove only what this owner shared; it may be the ID of a removed user
    #[arg(long, value_name = "NAME", value_parser = identifier, conflicts_with = "own_access_key")]
    shared_by: Option<String>,
    /// Keep this part of the permission, such as read:shop/db, in the same change; may be repeated
    #[arg(long, value_name = "LEVEL:NAME", value_parser = part, conflicts_with_all = ["own_access_key", "shared_by"])]
    narrow_to: Vec<(PermissionLevel, String)>,
    #[command(flatten)]
    shares: Shares,
}

#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("resources").args(["key", "secret", "parameter", "own_access_key"]).required(true).multiple(true)))]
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
    /// Delete and restore the secrets, always with the recovery window
    #[arg(long, requires = "secret", conflicts_with = "parameter")]
    delete: bool,
    /// Read them, and list the names of all others in the Region too
    #[arg(long, requires = "values")]
    list: bool,
    /// Use the keys for all cryptographic operations
    #[arg(long = "use", requires = "key", conflicts_with_all = ["encrypt_only", "decrypt_only"])]
    full_use: bool,
    /// Encrypt, but not decrypt
    #[arg(long, requires = "key")]
    encrypt_only: bool,
    /// Decrypt, but not encrypt
    #[arg(long, requires = "key")]
    decrypt_only: bool,
    /// Create signatures or MACs
    #[arg(long, requires = "key")]
    sign: bool,
    /// Verify signatures or MACs
    #[arg(long, requires = "key")]
    verify: bool,
    /// Rotate, disable and delete the keys, but not use them
    #[arg(long, requires = "key")]
    administer: bool,
    /// Give, revoke and review the other levels as their owner, without any IAM permission
    #[arg(long)]
    share: bool,
    /// Replace one's own access key with `user rotate-key`
    #[arg(long, conflicts_with_all = ["key", "secret", "parameter", "share"])]
    own_access_key: bool,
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
) -> Result<(), BoxError> {
    let input = AllowAccessRequest {
        principal: selection.name.as_str().into(),
        resources: selection.resources(),
        own_access_key: selection.own_access_key.then_some(Switch(true)),
        duration_seconds: seconds.map(i32::try_from).transpose()?.map(AccessSeconds),
        is_future: Some(Switch(*future)),
        is_dry_run: Some(Switch(selection.dry_run)),
    };
    match selection.send(&mut selection.open()?, "AllowAccess", &input)?.problems.0.is_empty() {
        true => Ok(()),
        false => Err("the permission is saved, but may not take full effect; remove the obstacle, or undo it with `strongroom revoke`".into()),
    }
}

pub(crate) fn revoke(
    Revoke {
        selection,
        keep_others,
        shared_by,
        narrow_to,
        shares,
    }: &Revoke,
) -> Result<(), BoxError> {
    let mut resources = selection.resources();
    // It replaces the resources, so a server that does not know it revokes nothing.
    let narrowing = match narrow_to.as_slice() {
        [] => None,
        parts => Some(narrowing(take(&mut resources.0), parts)?),
    };
    let input = RevokeAccessRequest {
        principal: selection.name.as_str().into(),
        resources,
        narrowing,
        own_access_key: selection.own_access_key.then_some(Switch(true)),
        shared_by: shared_by.as_deref().map(Into::into),
        shares: shares.choice(),
        is_dry_run: Some(Switch(selection.dry_run)),
    };
    let response = selection.send(&mut selection.open()?, "RevokeAccess", &input)?;
    shares.report(response.settled.as_ref());
    shares.require_none(response.orphaned.as_ref())?;
    match response.problems.0.is_empty() || *keep_others {
        true => Ok(()),
        false => Err(
            "access may remain; resolve the problems above, or accept them with --keep-others"
                .into(),
        ),
    }
}

impl Selection {
    fn resources(&self) -> AssetList {
        let of_values = [
            (self.read, PermissionLevel::Read),
            (self.write, PermissionLevel::Write),
            (self.delete, PermissionLevel::Delete),
            (self.list, PermissionLevel::List),
            (self.share, PermissionLevel::Share),
        ];
        let of_keys = [
            (self.full_use, PermissionLevel::Use),
            (self.encrypt_only, PermissionLevel::EncryptOnly),
            (self.sign, PermissionLevel::Sign),
            (self.verify, PermissionLevel::Verify),
            (self.administer, PermissionLevel::Administer),
            (self.decrypt_only, PermissionLevel::DecryptOnly),
            (self.share, PermissionLevel::Share),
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

    fn open(&self) -> Result<ApiClient, BoxError> {
        let first = self
            .key
            .iter()
            .chain(&self.secret)
            .chain(&self.parameter)
            .next();
        source::open(&self.api, first.map(String::as_str))
    }

    fn send(
        &self,
        api_client: &mut ApiClient,
        operation: &str,
        input: &impl Shape,
    ) -> Result<ChangeAccessResponse, BoxError> {
        let response: ChangeAccessResponse = call(api_client, operation, input)?;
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
                // The policy may name other resources, so an owner gets only the difference.
                None if !self.own_access_key => {
                    print_difference(&response, ["Would remove from", "Would add to"])?
                }
                None => note(&format!("{principal} would have no inline policy {name}.")),
            }
        } else if self.own_access_key {
            let verb = if response.policy.is_some() {
                "Added to"
            } else {
                "Removed from"
            };
            say(&format!(
                "{verb} {principal}: replacing one's own access key"
            ))?;
        } else {
            print_difference(&response, ["Removed from", "Added to"])?;
        }
        texts(&response.notes)
            .chain(texts(&response.problems))
            .for_each(note);
        Ok(response)
    }
}

/// Parses `LEVEL:NAME`.
fn part(text: &str) -> Result<(PermissionLevel, String), &'static str> {
    const EXPECTED: &str =
        "expected a level and a name, such as read:shop/db or sign:alias/releases";
    let (level, name) = text.split_once(':').ok_or(EXPECTED)?;
    let mut levels = PermissionLevel::ALL.iter();
    let level = levels
        .find(|known| known.as_str() == level)
        .ok_or(EXPECTED)?;
    Ok((*level, identifier(name)?))
}

fn narrowing(
    selected: Vec<AssetReference>,
    parts: &[(PermissionLevel, String)],
) -> Result<AccessNarrowing, BoxError> {
    let Ok([wide @ AssetReference { level: Some(_), .. }]) = <[_; 1]>::try_from(selected) else {
        return Err(
            "--narrow-to needs one resource and its level, such as --secret 'shop/*' --write"
                .into(),
        );
    };
    let parts = parts.iter().map(|(level, name)| AssetReference {
        kind: wide.kind,
        name: name.as_str().into(),
        level: Some(*level),
    });
    let parts = AssetList(parts.collect());
    Ok(AccessNarrowing { wide, parts })
}

/// Prints the removed and the added permissions, each with its verb.
fn print_difference(response: &ChangeAccessResponse, verbs: [&str; 2]) -> Result<(), BoxError> {
    let (principal, lists) = (
        response.principal.as_str(),
        [&response.removed.0, &response.added.0],
    );
    if lists.iter().all(|list| list.is_empty()) {
        return say(&format!("The permissions of {principal} are unchanged."));
    }
    for (verb, permissions) in verbs.into_iter().zip(lists) {
        for permission in permissions {
            say(&format!("{verb} {principal}: {permission}"))?;
        }
    }
    Ok(())
}
