//! Lists folders and mounts with ListSecrets.

use std::collections::BTreeSet;

use strongroom_aws::error::KmsException;
use strongroom_aws::json::{Json, Writer};
use strongroom_aws::sigv4::BearerScope;
use strongroom_core::failure::Cause;

use crate::client::{Client, member, object, parse, text};
use crate::error::{Error, is};
use crate::response::{Response, literal, string};

/// The maximum number of pages of ListSecrets in one list, of 100 secrets each.
const PAGES_MAX: usize = 1_000;
/// The mount that Vault's clients assume.
const DEFAULT_MOUNT: &str = "secret/";

/// Returns the secrets directly below `prefix`, and the folders with a slash at their end.
pub(super) async fn list(client: &Client<'_>, prefix: &str) -> Result<Response, Error> {
    let keys = children(client, prefix).await?;
    match keys.is_empty() {
        true => Err(Error::NotFound),
        false => Ok(Response::list(client.request_id, keys)),
    }
}

/// Lists the default mount, and those that have secrets if the caller may list them.
pub(super) async fn mounts(client: &Client<'_>) -> Result<Response, Error> {
    let listed = match client.scope {
        BearerScope::Kv => Ok(BTreeSet::new()),
        BearerScope::Full => children(client, "").await,
    };
    let mut mounts = match listed {
        Err(Error::Call(failure)) if is(&failure, KmsException::AccessDenied) => BTreeSet::new(),
        listed => listed?,
    };
    mounts.retain(|name| name.len() > 1 && name.ends_with('/'));
    mounts.insert(DEFAULT_MOUNT.to_owned());
    Ok(twice(client, |out| {
        for mount in &mounts {
            out.name(mount);
            out.object(write_mount);
        }
    }))
}

/// Describes a mount. Every name is one.
pub(super) fn mount(client: &Client<'_>, name: &str) -> Response {
    twice(client, |out| {
        string(out, "path", &format!("{name}/"));
        write_mount(out);
    })
}

/// As in Vault, the description of mounts is both at the top and in `data`.
fn twice(client: &Client<'_>, write: impl Fn(&mut Writer)) -> Response {
    Response::envelope(client.request_id, |out| {
        write(out);
        out.name("data");
        out.object(write);
    })
}

fn write_mount(out: &mut Writer) {
    string(out, "type", "kv");
    literal(out, "options", r#"{"version":"2"}"#);
}

async fn children(client: &Client<'_>, prefix: &str) -> Result<BTreeSet<String>, Error> {
    let (mut keys, mut token) = (BTreeSet::new(), None);
    for _ in 0..PAGES_MAX {
        token = list_page(client, prefix, token, &mut keys).await?;
        if token.is_none() {
            return Ok(keys);
        }
    }
    Err(Error::invalid(
        "more than 100,000 secrets are below this path; list a longer one",
    ))
}

/// Adds one page to `keys`, and returns the token for the next.
async fn list_page(
    client: &Client<'_>,
    prefix: &str,
    token: Option<String>,
    keys: &mut BTreeSet<String>,
) -> Result<Option<String>, Error> {
    let mut input = vec![("SortBy", text("name"))];
    if !prefix.is_empty() {
        let values = Json::Array(vec![text(prefix)]);
        let filter = object(vec![("Key", text("name")), ("Values", values)]);
        input.push(("Filters", Json::Array(vec![filter])));
    }
    input.extend(token.as_deref().map(|token| ("NextToken", text(token))));
    let output = client.call_secrets("ListSecrets", None, input).await?;
    let output = parse(&output)?;
    let Some(Json::Array(secrets)) = output.get("SecretList") else {
        return Err(Cause::Encoding("the response of ListSecrets").into());
    };
    let paths = secrets
        .iter()
        .filter_map(|secret| member(secret, "Name")?.strip_prefix(prefix));
    keys.extend(
        paths
            .filter_map(|path| path.split_inclusive('/').next())
            .map(str::to_owned),
    );
    Ok(member(&output, "NextToken").map(str::to_owned))
}
