//! Reads a secret with GetSecretValue, and lists a folder with ListSecrets.

use std::collections::BTreeSet;

use strongroom_aws::json::{self, Json};
use strongroom_core::failure::Cause;

use super::client::{Client, string, text, write_json};
use super::error::Error;

/// The maximum number of pages of ListSecrets in one list, of 100 secrets each.
const PAGES_MAX: usize = 1_000;

/// Returns the version with this number, or the current one.
pub(super) async fn read(
    client: &Client<'_>,
    name: &str,
    number: Option<u32>,
) -> Result<Vec<u8>, Error> {
    let mut input = vec![("SecretId", text(name))];
    if let Some(number) = number {
        let secret = client.peek(name)?;
        let mut versions = secret.iter().flat_map(|secret| &secret.record.versions);
        // A missing version is asked for too, so that a user without permission gets 403.
        let id = match versions.find(|version| version.number == Some(number)) {
            Some(version) => version.id.clone(),
            None => client.request_id.to_owned(),
        };
        input.push(("VersionId", Json::String(id.into())));
    }
    let response = client.call("GetSecretValue", None, input).await?;
    let response =
        json::parse(&response).map_err(|_| Cause::Encoding("the response of GetSecretValue"))?;
    let data =
        string(&response, "SecretString").and_then(|value| json::parse(value.as_bytes()).ok());
    let data = data.filter(|data| matches!(data, Json::Object(_)));
    let data = data.ok_or(Error::Invalid(
        "the SecretString of the secret is not a JSON object",
    ))?;
    Ok(client.respond(|out| {
        let mut result = Ok(());
        out.object(|out| {
            out.name("data");
            write_json(&data, out);
            out.name("metadata");
            result = client.write_metadata(name, &response, out);
        });
        result
    })?)
}

/// Returns the secrets directly below `prefix`, and the folders with a slash at their end.
pub(super) async fn list(client: &Client<'_>, prefix: &str) -> Result<Vec<u8>, Error> {
    let (mut keys, mut token) = (BTreeSet::new(), None);
    for _ in 0..PAGES_MAX {
        token = list_page(client, prefix, token, &mut keys).await?;
        if token.is_none() {
            break;
        }
    }
    if token.is_some() {
        return Err(Error::Invalid(
            "more than 100,000 secrets are below this path; list a longer one",
        ));
    }
    if keys.is_empty() {
        return Err(Error::NotFound);
    }
    Ok(client.respond(|out| {
        out.object(|out| {
            out.name("keys");
            out.array(|out| keys.iter().for_each(|key| out.string(key)));
        });
        Ok(())
    })?)
}

/// Adds one page to `keys`, and returns the token for the next.
async fn list_page(
    client: &Client<'_>,
    prefix: &str,
    token: Option<String>,
    keys: &mut BTreeSet<String>,
) -> Result<Option<String>, Error> {
    let filter = Json::Object(vec![
        ("Key".into(), text("name")),
        ("Values".into(), Json::Array(vec![text(prefix)])),
    ]);
    let mut input = vec![
        ("Filters", Json::Array(vec![filter])),
        ("SortBy", text("name")),
    ];
    input.extend(token.as_deref().map(|token| ("NextToken", text(token))));
    let response = client.call("ListSecrets", None, input).await?;
    let response =
        json::parse(&response).map_err(|_| Cause::Encoding("the response of ListSecrets"))?;
    let Some(Json::Array(secrets)) = response.get("SecretList") else {
        return Err(Cause::Encoding("the response of ListSecrets").into());
    };
    let paths = secrets
        .iter()
        .filter_map(|secret| string(secret, "Name")?.strip_prefix(prefix));
    keys.extend(
        paths
            .filter_map(|path| path.split_inclusive('/').next())
            .map(str::to_owned),
    );
    Ok(string(&response, "NextToken").map(str::to_owned))
}
