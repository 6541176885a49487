use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use strongroom_audit::Value;
use strongroom_aws::json::{self, Json};
use strongroom_aws::kms;
use strongroom_aws::query;
use strongroom_aws::shape::{Kind, Model, OperationModel};
use strongroom_base::UnixMillis;
use strongroom_core::audit::recorded::{date, input, message, parameters};
use strongroom_core::operation::{Answer, Input, Op, Service};

use crate::services::{operations, services};

mod events;

/// The folder with a file for each service that lists the members which the audit log records of
/// its operations.
const DECIDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/recorded");
/// The marker that is put into every member that must not be recorded, as text and in base64.
const CANARY: &str = "CANARY";
const CANARY_BYTES: &str = "Q0FOQVJZ";

/// The shapes of `op`.
fn shapes(op: &Op) -> Option<&'static OperationModel> {
    let mut known = op.service.shapes.iter();
    known.find(|known| known.name == op.name)
}

/// Members whose names look like secrets but are not, such as pagination tokens, a token's subject
/// and the names of credentials.
const HARMLESS: &[&str] = &[
    "ClientRequestToken",
    "ContinuationToken",
    "ExternalSecretRotationRoleArn",
    "IdempotencyToken",
    "NextToken",
    "PaginationToken",
    "PrimarySecretARN",
    "ReplicaSecretARN",
    "SecretId",
    "SecretIdList",
    "SecretVersionsToStages",
    "ServiceCredentialAlias",
    "ServiceSpecificCredentialId",
    "SubjectFromWebIdentityToken",
];

/// Returns whether a member with this name holds a secret.
fn is_secret(name: &str) -> bool {
    let words = [
        "Assertion",
        "Credential",
        "Password",
        "Plaintext",
        "Secret",
        "Token",
    ];
    !HARMLESS.contains(&name) && words.iter().any(|word| name.contains(word))
}

/// Returns a value of `model` with every member set, and a canary in each secret member.
fn filled(model: &Model, name: &str) -> Json<'static> {
    let inner = if is_secret(name) { CANARY } else { "text" };
    match &model.kind {
        Kind::Text(..) => Json::String(inner.into()),
        Kind::Enumeration(names) => Json::String(names[0].into()),
        Kind::Blob(..) => Json::String(CANARY_BYTES.into()),
        Kind::Integer(_) | Kind::Double | Kind::Timestamp => Json::Number("7".into()),
        Kind::Boolean => Json::Bool(true),
        Kind::List(item, _) => Json::Array(vec![filled(item, name)]),
        Kind::Map(_, item) => Json::Object(vec![("key".into(), filled(item, name))]),
        Kind::Structure(members) => {
            let members = members.iter();
            let filled = |member: &strongroom_aws::shape::Member| {
                (member.name.into(), filled(member.model, member.name))
            };
            Json::Object(members.map(filled).collect())
        }
    }
}

fn paths(value: &Value, path: &str, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(members) => members.iter().for_each(|(name, value)| {
            let dot = if path.is_empty() { "" } else { "." };
            paths(value, &format!("{path}{dot}{name}"), found);
        }),
        Value::List(items) => items
            .iter()
            .for_each(|item| paths(item, &format!("{path}[]"), found)),
        Value::Bool(_) | Value::Integer(_) | Value::Text(_) => {
            found.insert(path.to_owned());
        }
    }
}

fn names(told: &Value) -> String {
    let mut found = BTreeSet::new();
    paths(told, "", &mut found);
    found.into_iter().collect::<Vec<_>>().join(" ")
}

/// Lists the members that are recorded for the operations of `service`, with one line for each
/// input or response.
fn recorded_of(service: &Service) -> String {
    let mut recorded = String::new();
    for op in operations().filter(|op| op.service == service) {
        let Some(shapes) = shapes(op) else { continue };
        let asked = input(service, shapes.input, &filled(shapes.input, ""));
        writeln!(recorded, "{} asks {}", op.name, names(&asked)).unwrap();
        match op.answer {
            Answer::Unrecorded => {}
            Answer::Arn => writeln!(recorded, "{} answers arn", op.name).unwrap(),
            Answer::Noted => {
                let told = parameters(shapes.output, &filled(shapes.output, ""));
                writeln!(recorded, "{} answers {}", op.name, names(&told)).unwrap();
            }
            answer => writeln!(recorded, "{} answers keyId ({answer:?})", op.name).unwrap(),
        }
    }
    recorded
}

/// Returns the file with the decisions for `service`: in [`DECIDED`], or else in its crate.
fn decisions(service: &Service) -> PathBuf {
    let shared = Path::new(DECIDED).join(format!("{}.txt", service.name));
    let own = format!("../../services/{}/recorded.txt", service.name);
    match shared.exists() {
        true => shared,
        false => Path::new(env!("CARGO_MANIFEST_DIR")).join(own),
    }
}

/// A developer who adds a member must confirm, in the service's file of decisions, whether the
/// audit log records it.
#[test]
fn what_is_recorded_was_decided() {
    for service in services() {
        let (recorded, path) = (recorded_of(service), decisions(service));
        if std::env::var_os("STRONGROOM_DECIDE_RECORDED").is_some() {
            std::fs::write(path, &recorded).unwrap();
            continue;
        }
        let decided = std::fs::read_to_string(path).unwrap_or_default();
        for (recorded, decided) in recorded.lines().zip(decided.lines()) {
            assert_eq!(
                recorded, decided,
                "decide with STRONGROOM_DECIDE_RECORDED=1 and read the diff"
            );
        }
        assert_eq!(
            recorded.lines().count(),
            decided.lines().count(),
            "{service:?}"
        );
    }
}

#[test]
fn nothing_secret_is_told_of_any_operation() {
    let models = services().flat_map(|service| {
        let models = service.shapes.iter();
        models.map(move |model| (service, model))
    });
    for (service, model) in models {
        let asked = input(service, model.input, &filled(model.input, ""));
        let answered = parameters(model.output, &filled(model.output, ""));
        for told in [asked, answered] {
            let told = format!("{told:?}");
            assert!(!told.contains(CANARY), "{}: {told}", model.name);
            assert!(!told.contains(CANARY_BYTES), "{}: {told}", model.name);
        }
    }
}

#[test]
fn what_no_shape_has_is_not_told() {
    let encrypt = kms::OPERATIONS.iter().find(|model| model.name == "Encrypt");
    let sent = Json::Object(vec![
        ("KeyId".into(), Json::String("k".into())),
        ("Plain".into(), Json::String(CANARY.into())),
        ("GrantTokens".into(), Json::Null),
    ]);
    let told = parameters(encrypt.unwrap().input, &sent);
    assert_eq!(told, Value::texts([("keyId", "k")]));
}

#[test]
fn texts_of_refusals_repeat_nothing_that_is_withheld() {
    let (one, other) = (format!("{CANARY}-{:20}", 1), format!("{CANARY}-{:20}", 2));
    let input = format!(
        r#"{{"KeyId": "k", "GrantTokens": ["{one}", "{other}", "short"], "At": {{"GrantToken": "{one}"}}}}"#
    );
    let input = json::parse(input.as_bytes());
    let input = Input::Json(input.unwrap());
    let told = message(
        &input,
        format!("Value '[{one}, {other}, short]' at 'k' is {one}"),
    );
    assert_eq!(told, "Value '[***, ***, short]' at 'k' is ***");
    let form = query::parse(b"Action=A&Version=1").unwrap();
    assert_eq!(message(&Input::Form(form), "text".to_owned()), "text");
    let form = query::parse(b"Action=A&Version=1&TokenCode=123+456").unwrap();
    let told = "Value '123 456' at 'tokenCode' failed".to_owned();
    let told = message(&Input::Form(form), told);
    assert_eq!(told, "Value '***' at 'tokenCode' failed");
}

#[test]
fn dates_are_those_of_java() {
    let check = |millis, wanted: &str| assert_eq!(date(UnixMillis(millis)), wanted.into());
    check(1_789_194_117_999, "Sep 12, 2026, 6:21:57 AM");
    check(0, "Jan 1, 1970, 12:00:00 AM");
    check(43_200_000, "Jan 1, 1970, 12:00:00 PM");
    check(i64::MAX, "");
}

#[test]
fn a_text_with_too_many_secrets_is_withheld_whole() {
    let tokens: Vec<String> = (0..65).map(|number| format!(r#""{number:020}""#)).collect();
    let body = format!(r#"{{"GrantTokens":[{}]}}"#, tokens.join(","));
    let input = Input::Json(json::parse(body.as_bytes()).unwrap());
    assert_eq!(message(&input, body.clone()), "***");
}
