//! `strongroom key create`, and the creation of a key for `key import`.

use serde_json::{Value, json};
use strongroom_aws::transit::DELETION_ALLOWED_TAG;
use strongroom_http_client::RequestError;

use super::{metadata, print, with_names};
use crate::api_client::{Api, ApiClient, Asked};
use crate::commands::alias;
use crate::input::{constant, identifier};
use crate::json::{items, member, text};
use crate::{BoxError, output};

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    key: NewKey,
    /// The key spec, such as RSA_2048 or HMAC_256; file encryption needs SYMMETRIC_DEFAULT
    #[arg(long, default_value = "SYMMETRIC_DEFAULT")]
    spec: String,
    /// The key usage, such as SIGN_VERIFY or GENERATE_VERIFY_MAC; defaults to ENCRYPT_DECRYPT
    #[arg(long)]
    usage: Option<String>,
    #[command(flatten)]
    api: Api,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(clap::Args)]
pub(super) struct NewKey {
    /// An alias for the key, such as files
    #[arg(long, value_name = "NAME", value_parser = identifier)]
    alias: Option<String>,
    /// A description of the key
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Create a multi-Region key, which can be replicated to other Regions
    #[arg(long)]
    multi_region: bool,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut api_client = arguments.api.open()?;
    let usage = arguments.usage.as_deref().map(constant);
    let key = arguments.key.create(
        &mut api_client,
        &constant(&arguments.spec),
        usage.as_deref(),
        None,
    )?;
    let key = arguments.key.add_alias(&mut api_client, key)?;
    Ok(print(&key, arguments.json).inspect_err(|_| {
        output::note(&format!(
            "strongroom: the key {} was created",
            text(&key, "KeyId")
        ));
    })?)
}

impl NewKey {
    /// Checks the alias, creates the key without it, and returns the key's metadata.
    pub(super) fn create(
        &self,
        api_client: &mut ApiClient,
        spec: &str,
        usage: Option<&str>,
        origin: Option<&str>,
    ) -> Result<Value, BoxError> {
        self.check_alias(api_client)?;
        let input = json!({
            "KeySpec": spec,
            "KeyUsage": usage,
            "Origin": origin,
            "MultiRegion": self.multi_region,
            "Description": self.description,
        });
        Ok(metadata(api_client.call(&Asked::of("CreateKey"), &input)?))
    }

    /// Fails if the alias is invalid or taken.
    pub(super) fn check_alias(&self, api_client: &mut ApiClient) -> Result<(), BoxError> {
        let Some(name) = &self.alias else {
            return Ok(());
        };
        let name = alias::check_name(name)
            .map_err(|reason| format!("--alias: {reason}; no key was created"))?;
        require_free(api_client, &name)
    }

    pub(super) fn add_alias(
        &self,
        api_client: &mut ApiClient,
        key: Value,
    ) -> Result<Value, BoxError> {
        let Some(name) = self.alias.as_deref().map(alias::full_name) else {
            return Ok(key);
        };
        let id = text(&key, "KeyId");
        let Err(refusal) = api_client.try_call(
            "CreateAlias",
            &json!({ "AliasName": name, "TargetKeyId": id }),
        ) else {
            return Ok(with_names(key, vec![name]));
        };
        let error = api_client.explained(&refusal, &Asked::about("CreateAlias", id));
        // After any other error the alias may exist, and the key may already be in use.
        let definite = [
            "AccessDeniedException",
            "AlreadyExistsException",
            "LimitExceededException",
        ];
        Err(match refusal {
            RequestError::Refused { code, .. } if definite.contains(&&*code) => {
                discard(api_client, id, &error)
            }
            _ => format!("the key {id} was created, but may have no alias: {error}").into(),
        })
    }
}

/// Schedules the deletion of a key that this command created and could not complete.
pub(super) fn discard(api_client: &mut ApiClient, id: &str, error: &BoxError) -> BoxError {
    let input = json!({ "KeyId": id, "PendingWindowInDays": 7 });
    let outcome = match api_client.try_call("ScheduleKeyDeletion", &input) {
        Ok(_) => "is scheduled for deletion",
        Err(_) => "remains; remove it with `strongroom key delete`",
    };
    format!("{error}\n  the new key {id} {outcome}").into()
}

/// A caller who may not list aliases learns of a conflict only from CreateAlias.
fn require_free(api_client: &mut ApiClient, name: &str) -> Result<(), BoxError> {
    let aliases = alias::list_if_allowed(api_client)?;
    let known = aliases
        .iter()
        .find(|alias| text(alias, "AliasName") == name);
    match known.map(|alias| text(alias, "TargetKeyId")) {
        None => Ok(()),
        Some(key) if is_deleted_transit_key(api_client, key) => Ok(()),
        Some(key) => Err(format!(
            "{name} already exists and refers to the key {key}; no key was created"
        )
        .into()),
    }
}

/// CreateAlias takes the name of such a key.
fn is_deleted_transit_key(api_client: &mut ApiClient, id: &str) -> bool {
    let input = json!({ "KeyId": id });
    let mut read = |operation| api_client.try_call(operation, &input).unwrap_or_default();
    let (described, tags) = (read("DescribeKey"), read("ListResourceTags"));
    let state = text(member(&described, "KeyMetadata"), "KeyState");
    matches!(state, "PendingDeletion" | "PendingReplicaDeletion")
        && items(&tags, "Tags").iter().any(|tag| {
            text(tag, "TagKey") == DELETION_ALLOWED_TAG && text(tag, "TagValue") == "true"
        })
}
