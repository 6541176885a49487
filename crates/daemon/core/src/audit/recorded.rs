//! Selects the parts of requests and responses that audit records may contain. It follows the API
//! model member by member, and records only the kinds of value that are explicitly permitted: never
//! blobs, secrets, tokens or members outside the model.

use std::borrow::Cow;

use strongroom_audit::Value;
use strongroom_aws::json::{self, Json};
use strongroom_aws::kms::DateType;
use strongroom_aws::shape::{self, Kind, Member, Model, Path, Sensitivity, Shape, Violations};
use strongroom_aws::time::java_medium;
use strongroom_base::id::key_reference;
use strongroom_base::{UnixMillis, hex};

use crate::operation::{Input, Service};
use crate::storage::records::key_stores::{BackingKey, KeyStoreLink};

mod names;
use names::Names;

/// The most strings that are masked one by one in an error message. No valid request has that many
/// to withhold. If a request has more, the whole message is masked.
const WITHHELD_MAX: usize = 64;
/// The length of a one-time code. A shorter string cannot be a complete code.
const CODE_BYTES: usize = 6;
/// Members that are never recorded, besides blobs and those that the model marks as sensitive:
/// tokens that grant access, and structures that contain only secrets.
const WITHHELD: &[&str] = &[
    "AuthenticationCode1",
    "AuthenticationCode2",
    "ContextAssertion",
    "EncodedMessage",
    "GrantToken",
    "GrantTokens",
    "KeyStorePassword",
    "MFA",
    "PreCoPassword",
    "Recipient",
    "SessionToken",
    "TokenCode",
    "TrustAnchorCertificate",
    "XksProxyAuthenticationCredential",
];

/// The replacement for a withheld value in a message.
const MASK: &str = "***";
/// The length below which a string cannot be a token.
const TOKEN_LENGTH_MIN: usize = 16;

/// Returns the recordable part of the input of an operation of `service`.
pub fn input(service: &Service, model: &Model, json: &Json<'_>) -> Value {
    value(model, json, Names::of(service)).unwrap_or_else(|| Value::Object(Vec::new()))
}

/// Returns the recordable part of `json`, a value of the shape `model`.
pub fn parameters(model: &Model, json: &Json<'_>) -> Value {
    value(model, json, Names::LowerCamelCase).unwrap_or_else(|| Value::Object(Vec::new()))
}

/// Returns the recordable part of a response. Use it only for shapes without secrets, because it
/// serializes the whole response before filtering.
pub fn output<S: Shape>(output: &S) -> Value {
    match json::parse(&shape::encode(output)) {
        Ok(json) => parameters(S::MODEL, &json),
        Err(_) => Value::Object(Vec::new()),
    }
}

/// Returns the error message `text`, with any secret from `input` masked. A validation error quotes
/// the invalid value, which may be a secret that must never be recorded.
pub fn message(input: &Input<'_>, text: String) -> String {
    let mut withheld = Vec::new();
    match input {
        Input::Json(input) | Input::Cbor(input) => collect_withheld(input, &mut withheld),
        Input::Form(form) => {
            let is_withheld = |name: &str| {
                let member = name.rsplit('.').next();
                member.is_some_and(|member| WITHHELD.contains(&member))
            };
            let sent = form.parameters.iter().filter(|(name, _)| is_withheld(name));
            let texts = sent.map(|(_, text)| text.as_str());
            withheld.extend(texts.filter(|text| text.len() >= CODE_BYTES));
        }
    }
    if withheld.len() > WITHHELD_MAX {
        return MASK.to_owned();
    }
    withheld
        .into_iter()
        .fold(text, |text, secret| text.replace(secret, MASK))
}

/// Collects the strings of withheld members, except those that are too short to be tokens.
fn collect_withheld<'j>(json: &'j Json<'_>, found: &mut Vec<&'j str>) {
    let Json::Object(members) = json else {
        return;
    };
    for (name, json) in members {
        if WITHHELD.contains(&name.as_ref()) {
            collect_texts(json, found);
        } else {
            collect_withheld(json, found);
        }
    }
}

fn collect_texts<'j>(json: &'j Json<'_>, found: &mut Vec<&'j str>) {
    match json {
        Json::String(text) if text.len() >= TOKEN_LENGTH_MIN => found.push(text),
        Json::Array(items) => items.iter().for_each(|item| collect_texts(item, found)),
        Json::Object(members) => (members.iter()).for_each(|(_, json)| collect_texts(json, found)),
        Json::String(_) | Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}

/// Returns the object `{"keyId": id}`.
pub(crate) fn key_id(id: &str) -> Value {
    Value::texts([("keyId", id)])
}

/// The additional data of CreateKey and DeleteKey for a key in a custom key store.
pub fn key_store(link: &KeyStoreLink) -> Vec<(String, Value)> {
    let (name, value) = match &link.backing_key {
        BackingKey::Handle(handle) => ("keyHandle", key_reference(*handle)),
        BackingKey::External(id) => ("externalKeyId", id.clone()),
        BackingKey::Token(object) => match &object.offer {
            Some(id) => ("externalKeyId", id.clone()),
            None => ("keyHandle", hex::encode(&object.name)),
        },
    };
    let members = [("customKeyStoreId", link.store.clone()), (name, value)];
    Vec::from(members.map(|(name, text)| (name.to_owned(), Value::Text(text))))
}

/// Formats a date as CloudTrail does in request parameters.
pub fn date(time: UnixMillis) -> Value {
    java_medium(time).into()
}

fn value(model: &Model, json: &Json<'_>, names: Names) -> Option<Value> {
    match (&model.kind, json) {
        (Kind::Blob(..) | Kind::Text(_, _, Sensitivity::Secret), _) | (_, Json::Null) => None,
        (Kind::Text(..) | Kind::Enumeration(_), json) => text(json),
        (Kind::Integer(_), Json::Number(number)) => number.parse().ok().map(Value::Integer),
        (Kind::Boolean, Json::Bool(value)) => Some(Value::Bool(*value)),
        (Kind::Timestamp, json) => time(json).map(date),
        (Kind::List(item, _), Json::Array(items)) => {
            let items = items.iter().filter_map(|json| value(item, json, names));
            Some(names.list(model, items.collect()))
        }
        (Kind::Map(_, item), Json::Object(entries)) => {
            let recorded = |(key, json): &(Cow<'_, str>, Json<'_>)| {
                Some((key.to_string(), value(item, json, names)?))
            };
            Some(Value::Object(entries.iter().filter_map(recorded).collect()))
        }
        (Kind::Structure(members), json) => Some(structure(model, members, json, names)),
        // Records have no floating-point type.
        (Kind::Double, json) => text(json),
        (Kind::Integer(_) | Kind::Boolean | Kind::List(..) | Kind::Map(..), _) => None,
    }
}

fn structure(model: &Model, members: &[Member], json: &Json<'_>, names: Names) -> Value {
    let recorded = members.iter().filter_map(|member| {
        let sent = json.get(member.name).filter(|_| !is_bulk_data(member))?;
        let recorded = value(member.model, sent, names);
        let recorded = recorded.filter(|_| !WITHHELD.contains(&member.name))?;
        Some(names.member(model, member, recorded))
    });
    Value::Object(recorded.collect())
}

/// Returns whether `member` holds the data points of PutMetricData, which CloudTrail omits too.
fn is_bulk_data(member: &Member) -> bool {
    matches!(member.name, "MetricData" | "EntityMetricData")
}

/// Converts a scalar to text. Maps of strings also accept numbers and booleans.
fn text(json: &Json<'_>) -> Option<Value> {
    match json {
        Json::String(text) | Json::Number(text) => Some(text.as_ref().into()),
        Json::Bool(value) => Some(value.to_string().into()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}

fn time(json: &Json<'_>) -> Option<UnixMillis> {
    let date = DateType::decode(json, &Path::Root, &mut Violations::default());
    date.ok().flatten().map(|DateType(time)| time)
}
