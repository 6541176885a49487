//! The harm that operations on objects can do, and the commands that undo it. Attribute values are
//! not audited, so each change notes what its object has lost.

use strongroom_audit::Value;
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_base::command::{Command, REGION};
use strongroom_core::call::Call;
use strongroom_core::harm::Harm::{Destroyed, Reachable, Unusable};
use strongroom_core::harm::{Declaration, Description, Subject};

use crate::protection::locks;
use crate::records::{ObjectRecord, State};
use crate::standard::name;

pub(crate) const DESTROYED: Declaration = Declaration::new(Destroyed, destruction);
pub(crate) const REVOKED: Declaration = Declaration::new(Unusable, revocation);
pub(crate) const LOCKED: Declaration = Declaration::new(Unusable, new_locks);
pub(crate) const ENDING: Declaration = Declaration::new(Unusable, earlier_end);
pub(crate) const RENAMED: Declaration = Declaration::new(Unusable, lost_names);
pub(crate) const UNLOCKED: Declaration = Declaration::new(Reachable, removed_locks);

const DEACTIVATED: &str = "deactivated";
const NEW_LOCKS: &str = "newLocks";
const EARLIER_END: &str = "earlierEnd";
const LOST_NAMES: &str = "lostNames";

/// Adds to the audit record of `call` what clients could do with `old`, and cannot with `new`.
pub(crate) fn note_losses(
    call: &Call<'_>,
    old: &ObjectRecord,
    new: &ObjectRecord,
    now: UnixMillis,
) {
    if old.state_at(now) == State::Active && new.state_at(now) != State::Active {
        call.note_additional(DEACTIVATED, Value::Bool(true));
    }
    let (old_locks, mut added) = (locks(old, now), locks(new, now));
    added.retain(|name| !old_locks.contains(name));
    let lost = Vec::from_iter(
        old.names()
            .filter(|name| new.names().all(|kept| kept != *name)),
    );
    // No call marks the moment at which such a date passes.
    let ends = [name::DEACTIVATION_DATE, name::PROTECT_STOP_DATE].into_iter();
    let mut ends = ends.filter_map(|end| {
        let (former, date) = (old.number(end), new.number(end)?);
        let mut members = vec![("name", end.to_owned()), ("date", shown(date))];
        members.extend(former.map(|former| ("formerDate", shown(former))));
        members.push(("state", new.state_at(now).as_str().to_owned()));
        let members = members
            .into_iter()
            .map(|(name, text)| (name.to_owned(), Value::Text(text)));
        (date > now.seconds() && former.is_none_or(|former| date < former))
            .then(|| Value::Object(members.collect()))
    });
    // A call sets one attribute.
    if let Some(end) = ends.next() {
        call.note_additional(EARLIER_END, end);
    }
    for (member, texts) in [(NEW_LOCKS, added), (LOST_NAMES, lost)] {
        if !texts.is_empty() {
            call.note_additional(
                member,
                Value::List(texts.into_iter().map(Value::from).collect()),
            );
        }
    }
}

fn shown(seconds: i64) -> String {
    iso8601(UnixMillis(seconds.saturating_mul(1000)))
}

fn destruction(subject: &Subject<'_>) -> Option<Description> {
    let event = "was destroyed. It can be restored for 30 days";
    describe(subject, event, command(subject, "restore"))
}

fn revocation(subject: &Subject<'_>) -> Option<Description> {
    subject.noted(DEACTIVATED)?;
    let undo = command(subject, "restore")?.flag("activate");
    describe(subject, "was revoked, and no longer encrypts", Some(undo))
}

fn new_locks(subject: &Subject<'_>) -> Option<Description> {
    let names = Subject::texts(Some(subject.noted(NEW_LOCKS)?));
    let unlock = |undo: Command, name: &&str| undo.option("unlock", name);
    let undo = names.iter().fold(command(subject, "restore")?, unlock);
    let event = format!("is now locked by {}", names.join(", "));
    describe(subject, &event, Some(undo))
}

fn earlier_end(subject: &Subject<'_>) -> Option<Description> {
    let end = subject.noted(EARLIER_END)?;
    let text = |member: &str| end.get(member)?.as_text();
    let (attribute, date) = (text("name")?, text("date")?);
    let mut undo = command(subject, "restore")?.option("unlock", attribute);
    // Once the date has passed, its removal alone would leave the object Deactivated.
    if attribute == name::DEACTIVATION_DATE && text("state")? == State::Active.as_str() {
        undo = undo.flag("activate");
    }
    let event = format!("will stop encrypting on {date}, its new {attribute}");
    let description = describe(subject, &event, Some(undo))?;
    let Some(former) = text("formerDate") else {
        return Some(description);
    };
    let removal = description.undo.as_deref()?;
    Some(Description {
        next_step: Some(format!(
            "have its client set the date back to {former}, or remove it with `{removal}`"
        )),
        undo: None,
        ..description
    })
}

fn lost_names(subject: &Subject<'_>) -> Option<Description> {
    let names = Subject::texts(Some(subject.noted(LOST_NAMES)?));
    // The command replaces all names by one. The object has one more if it was renamed.
    let is_renamed = subject.operation() != "DeleteAttribute";
    let all = Subject::items(subject.noted("objectNames")).len();
    let undo = match names.as_slice() {
        [name] if all == 1 + usize::from(is_renamed) => {
            Some(command(subject, "rename")?.flag("").argument(name))
        }
        _ => None,
    };
    let event = format!("can no longer be found as {}", names.join(", "));
    describe(subject, &event, undo)
}

fn removed_locks(subject: &Subject<'_>) -> Option<Description> {
    let names = Subject::texts(subject.value("unlock"));
    names.first()?;
    let event = format!(
        "is no longer locked by {}, so clients can fetch or use it",
        names.join(", ")
    );
    describe(subject, &event, None)
}

/// Returns the space and the ID of the call's object.
fn object<'s>(subject: &'s Subject<'_>) -> Option<(&'s str, &'s str)> {
    subject.arn().split_once(":object/")?.1.split_once('/')
}

/// Begins a command of `strongroom kmip` for the call's object.
fn command(subject: &Subject<'_>, action: &str) -> Option<Command> {
    let (space, id) = object(subject)?;
    let command = Command::strongroom(&format!("kmip {action}"));
    let command = command.argument(space).argument(id);
    Some(command.option(REGION, &subject.record.region))
}

fn describe(subject: &Subject<'_>, event: &str, undo: Option<Command>) -> Option<Description> {
    let (space, id) = object(subject)?;
    let names = Subject::texts(subject.noted("objectNames"));
    let undo = undo.map(|undo| undo.to_string());
    let name = names.first().copied().unwrap_or(id);
    let sentence = format!("The KMIP object {name} in the space {space} {event}.");
    Some(Description::new(sentence, undo).naming(names))
}
