//! The harm that the access commands and the operators of a server can do. The access commands
//! call IAM and other services, whose declarations judge whether a change is urgent.

use strongroom_audit::Value;
use strongroom_base::command::{Command, REGION};
use strongroom_core::harm::Harm::{Destroyed, Reachable, Unusable};
use strongroom_core::harm::{Declaration, Description, Events, Subject, enumerate};
use strongroom_core::protection::requests::{FILED_EVENT, ID_MEMBER};

pub(crate) const GIVEN: Declaration = Declaration::routine(Reachable, team_change);
pub(crate) const TAKEN: Declaration = Declaration::routine(Unusable, team_change);
pub(crate) const LOSS_CONFIRMED: Declaration = Declaration::new(Destroyed, |subject| {
    Some(Description::new(
        format!(
            "The key {} will be deleted even if data still needs it, and at once if its waiting \
             period has ended.",
            subject.arn()
        ),
        subject.aws("kms cancel-key-deletion", &[("key-id", subject.arn())]),
    ))
});

pub(crate) const PROTECTION_ENDED: Declaration =
    Declaration::without_harm("protection_changed", ended_protection);
pub(crate) const APPROVERS_CHANGED: Declaration =
    Declaration::without_harm("protection_changed", changed_approvers);

/// The commands of the admin socket, and the filing of an approval request.
pub(crate) const EVENTS: Events = &[
    ("AddIdentityProvider", &[PROVIDER_ADDED]),
    (
        "AddSlot",
        &[Declaration::named("slot_changed", Reachable, changed_slot)],
    ),
    ("InviteNode", &[NODE_INVITED]),
    ("RecoverFromBackup", &[RESTORED]),
    ("RecoverPolicy", &[POLICY_RECOVERED]),
    ("RemoveGuardrail", &[GUARDRAIL_REMOVED]),
    ("RemoveIdentityProvider", &[PROVIDER_REMOVED]),
    (
        "RemoveSlot",
        &[Declaration::named("slot_changed", Unusable, changed_slot)],
    ),
    (FILED_EVENT, &[APPROVAL_REQUESTED]),
    ("ResetRoot", &[ROOT_RESET]),
    ("ResumeServer", &[RESTORED]),
    ("SetApprovers", &[APPROVERS_CHANGED]),
    ("SetGuardrail", &[GUARDRAIL_SET]),
];

const APPROVAL_REQUESTED: Declaration =
    Declaration::without_harm("approval_requested", |subject| {
        let sentence = format!(
            "{} asks for approval of a change: {}",
            subject.detail("requestedBy")?,
            subject.detail("summary")?
        );
        let approve = Command::strongroom("approve")
            .argument(subject.detail(ID_MEMBER)?)
            .option(REGION, &subject.record.region);
        let next_step = format!("if you expect this change, run `{approve}`");
        Some(Description::advising(sentence, next_step))
    });
const RESTORED: Declaration = Declaration::without_harm("restored", restore);
const ROOT_RESET: Declaration = Declaration::named("administrator_added", Reachable, |_| {
    Some(Description::new(
        "The root user has a new access key.",
        None,
    ))
});
const POLICY_RECOVERED: Declaration = Declaration::new(Reachable, |_| {
    Some(Description::new(
        "An operator has replaced the policy of a resource.",
        None,
    ))
});
const NODE_INVITED: Declaration = Declaration::new(Reachable, |subject| {
    let description = Description::new("A node was invited to the cluster.", None);
    Some(description.naming(subject.detail("node")))
});
const PROVIDER_ADDED: Declaration = Declaration::new(Reachable, |subject| {
    let description = Description::new(
        "The server trusts a new identity provider, or new keys of one.",
        None,
    );
    Some(description.naming(subject.detail("issuer")))
});
const PROVIDER_REMOVED: Declaration = Declaration::new(Unusable, |subject| {
    let description = Description::new("An identity provider was removed. Its logins fail.", None);
    Some(description.naming(subject.detail("issuer")))
});
// A guardrail also limits services that the judgement does not cover, so each change is reported.
const GUARDRAIL_REMOVED: Declaration = Declaration::new(Reachable, |_| {
    Some(Description::new(
        "The guardrail of the account was removed.",
        None,
    ))
})
.with_outcome();
const GUARDRAIL_SET: Declaration = Declaration::new(Unusable, new_guardrail).with_outcome();

/// Only a first guardrail has an undo, because the members of an account may not read a former one.
fn new_guardrail(subject: &Subject<'_>) -> Option<Description> {
    let account = subject.record.account;
    let is_first = subject.core.is_some_and(|core| {
        let former = core.records.account(&account);
        former.is_ok_and(|former| former.is_none_or(|former| former.record.guardrail.is_none()))
    });
    let remove = Command::strongroom("account guardrail remove").option("account", account);
    Some(Description::new(
        "The account has a new guardrail, which can deny calls that worked.",
        is_first.then(|| remove.to_string()),
    ))
}

/// Gives the summary the names that the person typed.
fn team_change(subject: &Subject<'_>) -> Option<Description> {
    let members = ["principal", "name", "user", "group"].into_iter();
    let principals = members.filter_map(|name| subject.parameter(name));
    let resources = Subject::items(subject.value("resources")).iter();
    let resources = resources.chain(subject.value("narrowing").and_then(|it| it.get("from")));
    let names = principals.chain(resources.filter_map(|resource| resource.get("name")?.as_text()));
    let description = match team_sentence(subject) {
        Some(sentence) => Description::new(sentence, None),
        None => Description::of_call(subject),
    };
    (subject.value("dryRun") != Some(&Value::Bool(true))).then(|| description.naming(names))
}

/// Says who got or lost what.
fn team_sentence(subject: &Subject<'_>) -> Option<String> {
    let given = |name: &str| subject.parameter(name);
    let access = || {
        let resources = Subject::items(subject.value("resources")).iter();
        let narrowed = subject.value("narrowing").and_then(|it| it.get("from"));
        let resources = resources.chain(narrowed).filter_map(|resource| {
            let text = |name: &str| resource.get(name)?.as_text();
            let level = text("level").map_or_else(String::new, |level| format!(" ({level})"));
            Some(format!("{} {}{level}", text("type")?, text("name")?))
        });
        let is_own_key = subject.value("ownAccessKey") == Some(&Value::Bool(true));
        enumerate(resources.chain(is_own_key.then(|| "its own access keys".to_owned())))
    };
    Some(match subject.operation() {
        "AllowAccess" => format!("{} got access to {}.", given("principal")?, access()),
        "RevokeAccess" if subject.value("narrowing").is_some() => {
            format!("{} has less access to {}.", given("principal")?, access())
        }
        "RevokeAccess" => format!("{} lost access to {}.", given("principal")?, access()),
        "AddGroupMember" => format!("{} joined the group {}.", given("user")?, given("group")?),
        "RemoveGroupMember" => format!("{} left the group {}.", given("user")?, given("group")?),
        "AddPrincipal" => {
            let added = format!("The {} {} was added", given("type")?, given("name")?);
            match Subject::texts(subject.value("groups")).as_slice() {
                [] => format!("{added}."),
                groups => format!("{added} to {}.", enumerate(groups)),
            }
        }
        _ => return None,
    })
}

fn ended_protection(subject: &Subject<'_>) -> Option<Description> {
    let arn = subject.arn();
    let protect = Command::strongroom("key protect");
    let undo = match subject.parameter("clusterId") {
        Some(id) => protect
            .option("cluster", id)
            .option(REGION, &subject.record.region),
        None => protect.argument(arn),
    };
    subject.is_change().then(|| {
        Description::new(
            format!("{arn} is no longer protected. One person can now destroy it."),
            undo.to_string(),
        )
    })
}

fn changed_approvers(subject: &Subject<'_>) -> Option<Description> {
    let noted = subject.noted("approvers").and_then(Value::as_text);
    let approvers = noted.or_else(|| subject.response("approvers"))?;
    let sentence = format!("Changes of the account's protected resources now need {approvers}.");
    Some(Description::new(sentence, None))
}

fn changed_slot(subject: &Subject<'_>) -> Option<Description> {
    let slot = subject.detail("slot").unwrap_or_default();
    let authority = subject.detail("authorizedBy").unwrap_or_default();
    let (change, undo) = match subject.operation() {
        "AddSlot" => ("added", Command::strongroom("slot remove").argument(slot)),
        _ => (
            "removed",
            Command::strongroom("slot add")
                .argument(slot)
                .flag("passphrase"),
        ),
    };
    let sentence =
        format!("The unseal slot {slot} was {change}, with the secret of slot {authority}.");
    Some(Description::new(sentence, undo.to_string()))
}

fn restore(subject: &Subject<'_>) -> Option<Description> {
    let sentence = match subject.operation() {
        "ResumeServer" => {
            "A restored, copied or promoted server was resumed. It can lack later keys and revocations."
        }
        _ => "A key, secret or parameter was recovered from a backup.",
    };
    Some(Description::new(sentence, None))
}
