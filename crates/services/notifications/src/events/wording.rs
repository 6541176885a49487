//! Turns an audit event into a record for a webhook, and that into a notification.
//!
//! INVARIANT: everything here comes from an audit record, an alias or a policy, none of which holds
//! a secret value or token.

use strongroom_audit::cloudtrail::Event;
use strongroom_audit::{IdentityKind, Record};
use strongroom_aws::time::iso8601;
use strongroom_base::command::{Command, ENDPOINT_URL, REGION, Target};
use strongroom_base::id::AccountId;
use strongroom_core::harm::{Declaration, Description};
use strongroom_core::unsealed::Notification;

use crate::message::{Message, target_for};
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
        regions: Some(vec![record.region.to_string()]),
        changes: None,
        next_step: description.next_step,
        undo: description.undo.map(|undo| in_account(undo, record)),
    }
}

pub(super) fn notification(event: &EventRecord, target: &Target) -> Notification {
    let target = target_for(target, event.server.as_deref());
    let directed = |text: &Option<String>| text.as_deref().map(|text| target.direct(text));
    let (message, undo, next_step) = match event.is_summary() || event.is_routine() {
        false => (
            Message::new("Event", event.time.into(), &event.description),
            directed(&event.undo),
            directed(&event.next_step),
        ),
        true => (summary(event), None, None),
    };
    let names = event.names.iter().flatten();
    let names = Vec::from_iter(names.map(|name| key_id(name).unwrap_or(name)));
    let message = match event.harm.as_deref().filter(|_| !event.is_routine()) {
        Some(harm) => message.member("Harm", harm),
        None => message,
    };
    let search = (event.is_summary() || event.is_routine()).then(|| search(event, &target));
    // The commands can be long, and a receiver with a limit loses the end.
    message
        .member("Name", event.name.as_str())
        .member("Count", event.count)
        .member("Operations", event.operations.as_slice())
        .row("Names", "Names", &names)
        .list("People", "By", &event.people)
        .field("Account", "Account", event.account.as_deref())
        .field("Server", "Server", event.server.as_deref())
        .list("Resources", "Resource", &event.resources)
        .field("Search", "To list them", search.as_deref())
        .field("NextStep", "Next step", next_step.as_deref())
        .field("Undo", "To undo", undo.as_deref())
        .finish(&event.id, &event.topic)
}

/// A bare name means another resource to a reader who has the settings of another account or server.
fn in_account(undo: String, record: &Record) -> String {
    // An ARN within a quoted policy does not select the resource.
    let unquoted = undo.split('\'').next().unwrap_or_default();
    let names_account = unquoted
        .split(':')
        .any(|part| part.parse::<AccountId>().is_ok());
    match undo.starts_with("aws ") && !names_account {
        true => {
            let caller = Command::aws("sts get-caller-identity", &record.region)
                .option("query", "Account")
                .option("output", "text");
            format!("test \"$({caller})\" = {} && {undo}", record.account)
        }
        false => undo,
    }
}

fn summary(event: &EventRecord) -> Message {
    let last = iso8601(event.last_time.into());
    let (events, listed) = match event.is_routine() {
        true => (
            format!("Daily summary of routine changes: {}", event.count),
            "changes and names",
        ),
        false => (
            format!("{} more events of the kind {}", event.count, event.name),
            "names",
        ),
    };
    let subject = format!(
        "{events}. At most {SHORT_NAMES_MAX} {listed}, and {NAMES_MAX} people and resources, follow."
    );
    let message =
        Message::new("Event", event.time.into(), &subject).field("LastTime", "Until", Some(&last));
    match event.is_routine() {
        true => message.list("Changes", "Change", &event.changes()),
        false => message,
    }
}

/// Returns the commands that list the audit records of `event`. The API searches one account and
/// Region at a time, so only an operator can list those of several accounts, or of the server.
pub(super) fn search(event: &EventRecord, target: &Target) -> String {
    let period = Command::strongroom("audit list")
        .option("from", iso8601(event.time.into()))
        .option("to", iso8601(event.last_time.into()));
    let select = |list: Command, name: &String| list.option("operation", name);
    let list = event.operations.iter().fold(period, select);
    if event.account.is_none() {
        let on_server = list.flag("all-nodes").to_string();
        return target.without(ENDPOINT_URL).direct(&on_server);
    }
    let regions = event.regions.iter().flatten();
    let each = regions.map(|region| list.clone().option(REGION, region));
    let all = each.reduce(|all, next| all.and_then(&next));
    target.direct(&all.unwrap_or(list).to_string())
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
