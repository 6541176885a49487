//! Changes the settings in a secret's metadata with TagResource, or creates a secret without a value.

use strongroom_aws::error::SecretsException;
use strongroom_aws::json::Json;
use strongroom_core::request::json;
use strongroom_service_secretsmanager::KEEP_VERSIONS_TAG;
use strongroom_service_secretsmanager::vault_metadata::{CUSTOM_METADATA, Configure, IS_PATCH};
use strongroom_service_secretsmanager::vault_settings::{
    CAS_REQUIRED_TAG, DROP_OLDEST, MAX_VERSIONS_TAG, is_valid_limit,
};

use super::metadata::peek;
use crate::client::{Client, Members, object, text};
use crate::error::{Error, is};
use crate::parameters::{self, Names};
use crate::response::Response;

const SETTINGS: Names = &[
    "cas_required",
    "custom_metadata",
    "delete_version_after",
    "max_versions",
    "metadata_cas",
    "metadata_cas_required",
];

/// What a request changes.
#[derive(Clone)]
pub(super) struct Changes {
    tags: Vec<Json<'static>>,
    custom: Option<Json<'static>>,
}

impl Changes {
    pub(super) const NONE: Self = Self {
        tags: Vec::new(),
        custom: None,
    };

    /// Returns the input of CreateSecret. A database needs its old keys for as long as any page or
    /// backup is encrypted under them, so a secret keeps as many versions as it has room for.
    pub(super) fn for_creation(mut self, name: &str) -> Members<'_> {
        self.tags.push(tag(KEEP_VERSIONS_TAG, "true".to_owned()));
        self.input([("Name", text(name)), (DROP_OLDEST, Json::Bool(true))])
    }

    fn input<'i>(self, members: [(&'static str, Json<'i>); 2]) -> Members<'i> {
        let mut input = Vec::from(members);
        input.push(("Tags", Json::Array(self.tags)));
        if let Some(custom) = self.custom {
            input.push((CUSTOM_METADATA, custom));
        }
        input
    }
}

/// Answers a write to `MOUNT/metadata/PATH`.
pub(super) async fn write(client: &Client<'_>, name: &str, body: &[u8]) -> Result<Response, Error> {
    let changes = parse(client, &parameters::parse(body)?)?;
    if peek(client, name)?.is_none() {
        let input = changes.clone().for_creation(name);
        match client.call_secrets("CreateSecret", None, input).await {
            Ok(_) => return Ok(Response::empty()),
            // Another client was first.
            Err(failure) if is(&failure, SecretsException::ResourceExists) => {}
            Err(failure) => return Err(failure.into()),
        }
    }
    let input = changes.input([("SecretId", text(name)), (IS_PATCH, Json::Bool(false))]);
    configure(client, input).await
}

/// Answers a PATCH of `MOUNT/metadata/PATH`.
pub(super) async fn patch(client: &Client<'_>, name: &str, body: &[u8]) -> Result<Response, Error> {
    let members = [("SecretId", text(name)), (IS_PATCH, Json::Bool(true))];
    let body = parameters::parse(body)?;
    let mut changes = parse(client, &body)?;
    // RFC 7386 §2: null removes a setting.
    let is_null = |name: &str| body.get(name) == Some(&Json::Null);
    for (name, key, default) in [
        ("max_versions", MAX_VERSIONS_TAG, "0"),
        ("cas_required", CAS_REQUIRED_TAG, "false"),
    ] {
        changes
            .tags
            .extend(is_null(name).then(|| tag(key, default.to_owned())));
    }
    if is_null("custom_metadata") {
        changes.custom = Some(Json::Null);
    }
    configure(client, changes.input(members)).await
}

async fn configure(client: &Client<'_>, input: Members<'_>) -> Result<Response, Error> {
    let call = client.call_secrets("TagResource", Some(json::<Configure>), input);
    call.await?;
    Ok(Response::empty())
}

fn parse(client: &Client<'_>, body: &Json<'_>) -> Result<Changes, Error> {
    let request = client.parameters(body, SETTINGS, &["path"])?;
    // Ignoring the fields of a secret would report it as stored.
    let has_setting = SETTINGS.iter().any(|name| request.get(name).is_some());
    if request.is_foreign(if has_setting { &["path"] } else { &[] }) {
        return Err(Error::invalid(
            "this looks like a secret for KV version 1, which is not served; for metadata, send only its settings",
        ));
    }
    let unsupported = ["delete_version_after", "metadata_cas_required"];
    let refused = unsupported.into_iter().find(|name| request.is_set(name));
    if let Some(name) = refused.or(request.get("metadata_cas").map(|_| "metadata_cas")) {
        return Err(Error::invalid(format!("{name} is not supported")));
    }
    let mut tags = Vec::new();
    if let Some(count) = request.number("max_versions")? {
        if !is_valid_limit(count) {
            return Err(Error::invalid("max_versions must be at most 1,000"));
        }
        tags.push(tag(MAX_VERSIONS_TAG, count.to_string()));
    }
    if let Some(is_required) = request.flag("cas_required")? {
        tags.push(tag(CAS_REQUIRED_TAG, is_required.to_string()));
    }
    let custom = request.get("custom_metadata");
    let custom = custom.map(|custom| custom.clone().into_owned());
    Ok(Changes { tags, custom })
}

fn tag(key: &'static str, value: String) -> Json<'static> {
    object(vec![
        ("Key", text(key)),
        ("Value", Json::String(value.into())),
    ])
}
