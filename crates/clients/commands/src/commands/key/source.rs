//! Reads pages of keys from SearchKeys, or from the KMS API of AWS.

use serde_json::{Value, json};
use strongroom_aws::strongroom::AssetType;
use strongroom_http_client::{RequestError, Service};

use super::{metadata, names_by_key, shown, text, with_names};
use crate::BoxError;
use crate::api_client::{ApiClient, Asked, Listing, unexpected};
use crate::commands::alias;
use crate::table::printable;

const OPERATION: &str = "SearchKeys";
/// These errors would not go away with one call for each key.
const FINAL_ERRORS: [&str; 3] = [
    "AccessDeniedException",
    "InternalServiceException",
    "ThrottlingException",
];

/// Each key has the members of its KeyMetadata beside those of the inventory.
#[derive(Default)]
pub(super) struct Page {
    pub keys: Vec<Value>,
    pub marker: Option<Value>,
    pub matched: Option<u64>,
    pub total: Option<u64>,
    pub undetermined: Option<u64>,
    /// The reason why a key is incomplete, other than a missing permission.
    pub failure: Option<BoxError>,
}

/// Returns the first page of a search.
pub(super) fn search(api_client: &mut ApiClient, input: &Value) -> Result<Page, BoxError> {
    api_client.switch_to(Service::STRONGROOM)?;
    next(api_client, input)
}

/// Returns the page that follows the marker in `input`.
pub(super) fn next(api_client: &mut ApiClient, input: &Value) -> Result<Page, BoxError> {
    Ok(parse(api_client.call(&Asked::of(OPERATION), input)?))
}

/// As [`search`], but returns all keys if the endpoint serves only the KMS API.
pub(super) fn search_or_list(api_client: &mut ApiClient, input: &Value) -> Result<Page, BoxError> {
    if api_client.switch_to(Service::STRONGROOM).is_ok() {
        match api_client.try_call(OPERATION, input) {
            Ok(output) => return Ok(parse(output)),
            Err(RequestError::Refused { code, .. }) if !FINAL_ERRORS.contains(&&*code) => {
                api_client.switch_to(Service::KMS)?
            }
            Err(error) => return own(api_client, &error),
        }
    }
    let (keys, failure) = list(api_client)?;
    Ok(Page {
        keys,
        failure,
        ..Page::default()
    })
}

/// Describes the keys that `allow` gave a caller who may not list keys. Any other `error` is final.
fn own(api_client: &mut ApiClient, error: &RequestError) -> Result<Page, BoxError> {
    let listing = api_client.own_after(error, OPERATION, AssetType::Key, "")?;
    let (Listing::Own { names, .. }, mut page) = (listing.noted(AssetType::Key), Page::default())
    else {
        return Err(unexpected());
    };
    api_client.switch_to(Service::KMS)?;
    for own in names {
        let arn = own.key_arn.unwrap_or_default();
        // An owner who only shares a key may not describe it.
        let described = match api_client.try_call("DescribeKey", &json!({ "KeyId": arn })) {
            Err(RequestError::Refused { code, .. }) if code == "AccessDeniedException" => {
                json!({ "KeyId": arn.rsplit('/').next(), "Arn": arn })
            }
            described => metadata(described?),
        };
        let alias = Some(own.name).filter(|name| name.starts_with("alias/"));
        page.keys.push(with_names(described, Vec::from_iter(alias)));
    }
    Ok(page)
}

fn parse(mut output: Value) -> Page {
    let mut take = |name: &str| output.get_mut(name).map(Value::take);
    let mut keys = match take("Keys") {
        Some(Value::Array(keys)) => keys,
        _ => Vec::new(),
    };
    for key in keys.iter_mut().filter_map(Value::as_object_mut) {
        if let Some(Value::Object(metadata)) = key.remove("Metadata") {
            key.extend(metadata);
        }
    }
    let failure = keys.iter().find(|key| key.get("Damaged").is_some()).map(|key| {
        let id = printable(text(key, "KeyId"));
        BoxError::from(format!("the list is incomplete: a record of the key {id} is damaged; the server's operator can run `strongroom status`"))
    });
    Page {
        keys,
        marker: take("NextMarker"),
        matched: take("Matched").as_ref().and_then(Value::as_u64),
        total: take("Total").as_ref().and_then(Value::as_u64),
        undetermined: take("Undetermined").as_ref().and_then(Value::as_u64),
        failure,
    }
}

/// Every key with its metadata, as far as the caller may see it, and its aliases. A key that
/// cannot be described does not hide the others: the first such failure is returned with the list.
fn list(api_client: &mut ApiClient) -> Result<(Vec<Value>, Option<BoxError>), BoxError> {
    let aliases = alias::list(api_client)?;
    let mut names = names_by_key(&aliases);
    let keys = api_client.list(&Asked::of("ListKeys"), "Keys")?;
    let (mut found, mut failure) = (Vec::with_capacity(keys.len()), None);
    for key in keys {
        let id = text(&key, "KeyId");
        let described = match api_client.try_call("DescribeKey", &json!({ "KeyId": id })) {
            Ok(output) => metadata(output),
            Err(RequestError::Refused { code, message }) => {
                // To list keys is one right, to see each another. A key may also be gone by now.
                if !matches!(&*code, "AccessDeniedException" | "NotFoundException") {
                    let cause =
                        format!("the list is incomplete: DescribeKey of {id}: {code}: {message}");
                    failure.get_or_insert_with(|| BoxError::from(printable(&cause)));
                }
                json!({ "KeyId": id, "Arn": text(&key, "KeyArn") })
            }
            Err(error) => return Err(error.into()),
        };
        let names = names.remove(id).unwrap_or_default();
        found.push(with_names(described, names));
    }
    // Named ones first: KMS has them in no order that people would know.
    found.sort_by_cached_key(|key| {
        let names = shown(&key["Aliases"]);
        (names.is_empty(), names, text(key, "KeyId").to_owned())
    });
    Ok((found, failure))
}
