//! Why a call was denied, for whoever may know. The message itself tells the caller nothing.

use strongroom_aws::error::QueryException;
use strongroom_aws::json::{self, Json, Writer};
use strongroom_aws::sts::{DecodeAuthorizationMessageRequest, DecodeAuthorizationMessageResponse};
use strongroom_aws::text::sts as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::Identity;
use strongroom_core::storage::records::{ConditionRecord, DenialRecord};

/// STS API, DecodeAuthorizationMessage: of calls of the caller's account.
pub(crate) struct DecodeAuthorizationMessage;

impl Operation for DecodeAuthorizationMessage {
    type Input = DecodeAuthorizationMessageRequest;
    type Output = DecodeAuthorizationMessageResponse;

    fn targets(_: &DecodeAuthorizationMessageRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<DecodeAuthorizationMessageResponse, Failure> {
        let caller = request.caller();
        if !matches!(caller.identity, Identity::Role(..)) {
            super::require_long_term(caller, "DecodeAuthorizationMessage")?;
        }
        let message = request.input().encoded_message.as_str();
        let denial = request.core().records.decode_denial(message);
        let denial = denial.filter(|denial| denial.account == caller.account);
        let denial = denial.ok_or_else(|| {
            let text = text::INVALID_AUTHORIZATION_MESSAGE;
            refuse_with(QueryException::InvalidAuthorizationMessage, text)
        })?;
        let mut out = Writer::new();
        write_denial(&denial, &mut out);
        let decoded = String::from_utf8(out.into_bytes()).unwrap_or_default();
        Ok(DecodeAuthorizationMessageResponse {
            decoded_message: Some(decoded.into()),
        })
    }
}

/// As AWS writes it for EC2.
fn write_denial(denial: &DenialRecord, out: &mut Writer) {
    out.object(|out| {
        out.name("allowed");
        out.literal(false);
        out.name("explicitDeny");
        out.literal(denial.is_explicit);
        out.name("matchedStatements");
        items(denial.statement.iter(), out, |statement, out| {
            write_statement(statement, &denial.principal_id, out);
        });
        out.name("failures");
        nothing(out);
        out.name("context");
        write_context(denial, out);
    });
}

fn write_context(denial: &DenialRecord, out: &mut Writer) {
    out.object(|out| {
        out.name("principal");
        out.object(|out| {
            member("id", &denial.principal_id, out);
            if let Some(name) = &denial.principal_name {
                member("name", name, out);
            }
            member("arn", &denial.principal_arn, out);
        });
        member("action", &denial.action, out);
        member("resource", &denial.resource, out);
        out.name("conditions");
        items(denial.conditions.iter(), out, |condition, out| {
            let ConditionRecord { key, values } = condition;
            write_condition(key, values.iter().map(String::as_str), out);
        });
    });
}

/// A statement with the lists that AWS shows of one. What it says otherwise, as with NotAction, is under that name.
fn write_statement(text: &str, principal: &str, out: &mut Writer) {
    let statement = json::parse(text.as_bytes()).unwrap_or(Json::Null);
    out.object(|out| {
        let id = statement.get("Sid").map(texts).unwrap_or_default();
        member("statementId", id.first().copied().unwrap_or_default(), out);
        member("effect", "DENY", out);
        out.name("principals");
        values([principal].into_iter(), out);
        out.name("principalGroups");
        nothing(out);
        for (element, name) in [
            ("Action", "actions"),
            ("Resource", "resources"),
            ("NotAction", "notActions"),
            ("NotResource", "notResources"),
        ] {
            let found = statement.get(element).map(texts);
            if found.is_some() || !element.starts_with("Not") {
                out.name(name);
                values(found.unwrap_or_default().into_iter(), out);
            }
        }
        out.name("conditions");
        items(
            conditions(&statement).into_iter(),
            out,
            |(key, one), out| {
                write_condition(key, one.into_iter(), out);
            },
        );
    });
}

/// The condition keys of a statement with the values that it has for them.
fn conditions<'j>(statement: &'j Json<'_>) -> Vec<(&'j str, Vec<&'j str>)> {
    let Some(Json::Object(operators)) = statement.get("Condition") else {
        return Vec::new();
    };
    let keys = operators.iter().flat_map(|(_, keys)| match keys {
        Json::Object(keys) => keys.as_slice(),
        _ => &[],
    });
    keys.map(|(key, value)| (key.as_ref(), texts(value)))
        .collect()
}

/// The texts of a value that is one or a list.
fn texts<'j>(json: &'j Json<'_>) -> Vec<&'j str> {
    match json {
        Json::String(text) | Json::Number(text) => vec![text],
        Json::Bool(true) => vec!["true"],
        Json::Bool(false) => vec!["false"],
        Json::Array(items) => items.iter().flat_map(texts).collect(),
        Json::Null | Json::Object(_) => Vec::new(),
    }
}

fn write_condition<'v>(key: &str, of_key: impl Iterator<Item = &'v str>, out: &mut Writer) {
    out.object(|out| {
        member("key", key, out);
        out.name("values");
        values(of_key, out);
    });
}

/// `{"items":[{"value":"a"}]}`
fn values<'v>(texts: impl Iterator<Item = &'v str>, out: &mut Writer) {
    items(texts, out, |text, out| {
        out.object(|out| member("value", text, out));
    });
}

fn nothing(out: &mut Writer) {
    values(std::iter::empty(), out);
}

fn items<T>(all: impl Iterator<Item = T>, out: &mut Writer, write: impl Fn(T, &mut Writer)) {
    out.object(|out| {
        out.name("items");
        out.array(|out| all.for_each(|one| write(one, out)));
    });
}

fn member(name: &str, text: &str, out: &mut Writer) {
    out.name(name);
    out.string(text);
}

#[cfg(test)]
mod tests;
