//! Reads pages of keys from SearchKeys, or from the KMS API of AWS.

use serde_json::{Value, json};
use strongroom_aws::strongroom::AssetType;
use strongroom_http_client::{NotDone, Service};

use super::{metadata, names_by_key, shown, text, with_names};
use crate::Failed;
use crate::commands::alias;
use crate::customer::{Asked, Customer, Listing, unexpected};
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
    pub failure: Option<Failed>,
}

/// Returns the first page of a search.
pub(super) fn search(customer: &mut Customer, input: &Value) -> Result<Page, Failed> {
    customer.switch_to(Service::STRONGROOM)?;
    next(customer, input)
}

/// Returns the page that follows the marker in `input`.
pub(super) fn next(customer: &mut Customer, input: &Value) -> Result<Page, Failed> {
    Ok(parse(customer.call(&Asked::of(OPERATION), input)?))
}

/// As [`search`], but returns all keys if the endpoint serves only the KMS API.
pub(super) fn search_or_list(customer: &mut Customer, input: &Value) -> Result<Page, Failed> {
    if customer.switch_to(Service::STRONGROOM).is_ok() {
        match customer.try_call(OPERATION, input) {
            Ok(output) => return Ok(parse(output)),
            Err(NotDone::Refused { code, .. }) if !FINAL_ERRORS.contains(&&*code) => {
                customer.switch_to(Service::KMS)?
            }
            Err(error) => return own(customer, &error),
        }
    }
    let (keys, failure) = list(customer)?;
    Ok(Page {
        keys,
        failure,
        ..Page::default()
    })
}

/// Describes the keys that `allow` gave a caller who may not list keys. Any other `error` is final.
fn own(customer: &mut Customer, error: &NotDone) -> Result<Page, Failed> {
    let listing = customer.own_after(error, OPERATION, AssetType::Key, "")?;
    let (Listing::Own { names, .. }, mut page) = (listing.noted(AssetType::Key), Page::default())
    else {
        return Err(unexpected());
    };
    customer.switch_to(Service::KMS)?;
    for own in names {
        let arn = own.key_arn.unwrap_or_default();
        // An owner who only shares a key may not describe it.
        let described = match customer.try_call("DescribeKey", &json!({ "KeyId": arn })) {
            Err(NotDone::Refused { code, .. }) if code == "AccessDeniedException" => {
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
        Failed::from(format!("the list is incomplete: a record of the key {id} is damaged; the server's operator can run `strongroom status`"))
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
fn list(customer: &mut Customer) -> Result<(Vec<Value>, Option<Failed>), Failed> {
    let aliases = alias::list(customer)?;
    let mut names = names_by_key(&aliases);
    let keys = customer.list(&Asked::of("ListKeys"), "Keys")?;
    let (mut found, mut failure) = (Vec::with_capacity(keys.len()), None);
    for key in keys {
        let id = text(&key, "KeyId");
        let described = match customer.try_call("DescribeKey", &json!({ "KeyId": id })) {
            Ok(output) => metadata(output),
            Err(NotDone::Refused { code, message }) => {
                // To list keys is one right, to see each another. A key may also be gone by now.
                if !matches!(&*code, "AccessDeniedException" | "NotFoundException") {
                    let cause =
                        format!("the list is incomplete: DescribeKey of {id}: {code}: {message}");
                    failure.get_or_insert_with(|| Failed::from(printable(&cause)));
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
