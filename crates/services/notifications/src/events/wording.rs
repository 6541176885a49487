//! Turns an audit event into a record for a webhook, and that into a notification.
//!
//! INVARIANT: everything here comes from an audit record, an alias or a policy, none of which holds
//! a secret value or token.

use strongroom_audit::cloudtrail::Event;
use strongroom_audit::{IdentityKind, Record};
use strongroom_aws::time::iso8601;
use strongroom_base::id::AccountId;
use strongroom_core::harm::{Declaration, Description};
use strongroom_core::unsealed::Notification;

use crate::message::Message;
use crate::names::{key_id, short_names};
use crate::records::{EventRecord, NAMES_MAX, SHORT_NAMES_MAX};
use crate::subscription::Rule;

/// The service of the operators' commands, and the account of those that concern no other.
const OPERATORS: &str = "strongroom";
const NO_ACCOUNT: &str = "000000000000";

/// Returns whether `record` concerns the server, and no account.
pub(super) fn is_of_server(record: &Record) -> bool {
    record.identity.kind == IdentityKind::Internal
        && record.service == OPERATORS
        && record.account.as_str() == NO_ACCOUNT
}

/// Names only what the recipient of `event` may see of `record`.
pub(super) fn event_record(
    topic: &str,
    (rule, declaration): (&Rule, Option<&Declaration>),
    (record, event): (&Record, &Event<'_>),
    description: Description,
) -> EventRecord {
    let resources = resources(event);
    let arns = record
        .resources
        .iter()
        .map(|resource| resource.arn.as_str());
    let mut names = short_names(event.recipient, &resources, arns);
    // A caller chose these names, and the ARN of a key would be replaced by that key's aliases.
    let label = record.hsm_detail("label").map(str::to_owned);
    for name in label.into_iter().chain(description.names) {
        if names.len() < SHORT_NAMES_MAX && key_id(&name).is_none() && !names.contains(&name) {
            names.push(name);
        }
    }
    EventRecord {
        topic: topic.to_owned(),
        id: event.id.clone(),
        name: declaration
            .map_or(rule.name(), |declared| declared.kind)
            .to_owned(),
        harm: declaration.and_then(|declared| Some(declared.harm?.name().to_owned())),
        service: Some(record.service.clone()),
        watched: rule.filter.resource.clone(),
        account: (!is_of_server(record)).then(|| event.recipient.to_string()),
        time: record.time.into(),
        last_time: record.time.into(),
        count: 1,
        description: description.sentence,
        operations: vec![record.operation.clone()],
        people: vec![person(record, event)],
        names: Some(names),
        resources,
        server: None,
        rejection: None,
        next_step: description.next_step,
        undo: description
            .undo
            .map(|undo| in_account(undo, record.account)),
    }
}

pub(super) fn notification(event: &EventRecord) -> Notification {
    let (message, undo, next_step) = match event.is_summary() || event.is_routine() {
        false => (
            Message::new("Event", event.time.into(), &event.description),
            event.undo.as_deref(),
            event.next_step.as_deref(),
        ),
        true => (summary(event), None, None),
    };
    let names = event.names.iter().flatten();
    let names = Vec::from_iter(names.map(|name| key_id(name).unwrap_or(name)));
    let message = match event.harm.as_deref().filter(|_| !event.is_routine()) {
        Some(harm) => message.member("Harm", harm),
        None => message,
    };
    // The undo can be long, and a receiver with a limit loses the end.
    message
        .member("Name", event.name.as_str())
        .member("Count", event.count)
        .member("Operations", event.operations.as_slice())
        .row("Names", "Names", &names)
        .list("People", "By", &event.people)
        .field("Account", "Account", event.account.as_deref())
        .field("Server", "Server", event.server.as_deref())
        .list("Resources", "Resource", &event.resources)
        .field("NextStep", "Next step", next_step)
        .field("Undo", "To undo", undo)
        .finish(&event.id, &event.topic)
}

/// A bare name means another resource to a reader who has the settings of another account or server.
fn in_account(undo: String, account: AccountId) -> String {
    // An ARN within a quoted policy does not select the resource.
    let unquoted = undo.split('\'').next().unwrap_or_default();
    let names_account = unquoted
        .split(':')
        .any(|part| part.parse::<AccountId>().is_ok());
    match undo.starts_with("aws ") && !names_account {
        true => format!(
            "test \"$(aws sts get-caller-identity --query=Account --output=text)\" = {account} && {undo}"
        ),
        false => undo,
    }
}

fn summary(event: &EventRecord) -> Message {
    let last = iso8601(event.last_time.into());
    let events = match event.is_routine() {
        true => format!("Daily summary of routine changes: {}", event.count),
        false => format!("{} more events of the kind {}", event.count, event.name),
    };
    let subject = format!(
        "{events}. At most {SHORT_NAMES_MAX} names, and {NAMES_MAX} people and resources, follow."
    );
    Message::new("Event", event.time.into(), &subject)
        .field("LastTime", "Until", Some(&last))
        .field("Search", "To list them", Some(&search(event)))
}

/// Returns the command that lists the audit records of `event`.
pub(super) fn search(event: &EventRecord) -> String {
    let operations = event
        .operations
        .iter()
        .map(|name| format!(" --operation {name}"));
    format!(
        "strongroom audit list --from {}{}",
        iso8601(event.time.into()),
        String::from_iter(operations)
    )
}

fn person(record: &Record, event: &Event<'_>) -> String {
    let identity = &record.identity;
    match (identity.kind, event.started_by(), record.hsm_detail("user")) {
        (IdentityKind::Internal, _, Some(user)) => format!("HSM user {user}"),
        (IdentityKind::Internal, ..) if record.service == OPERATORS => {
            "an operator of the server".to_owned()
        }
        (IdentityKind::Internal, ..) => "the server".to_owned(),
        _ if event.recipient != record.account => {
            format!("{}:{}", record.account, identity.principal_id)
        }
        (_, Some(person), _) => format!("{person} as {}", identity.arn),
        _ => identity.arn.clone(),
    }
}

/// Omits a name if the ARN of the same resource ends with it.
fn resources(event: &Event<'_>) -> Vec<String> {
    let names = Vec::from_iter(event.named_resources().into_iter().map(|named| named.name));
    let is_repeated = |name: &String| {
        names
            .iter()
            .any(|arn| arn != name && arn.starts_with("arn:") && arn.ends_with(name.as_str()))
    };
    names
        .iter()
        .filter(|name| !is_repeated(name))
        .take(NAMES_MAX)
        .cloned()
        .collect()
}
