//! The input and the output of a check for harmful changes: the audit record that it inspects, and
//! the description that it returns.

use std::slice;
use std::sync::Arc;

use serde_json::json;
use strongroom_audit::{IdentityKind, Outcome, Record, Value};
use strongroom_base::command::{Command, quoted};
use strongroom_base::id::AccountId;
use strongroom_policy::{ArnParts, Grammar, Policy};

use crate::dependents::resolve_key;
use crate::identity::show;
use crate::storage::key::Key;
use crate::storage::records::TagRecord;
use crate::storage::repository::Changes;
use crate::unsealed::{Core, Verdict};

/// The size limit of a policy in an undo command. Receivers reject or truncate long messages.
const POLICY_BYTES_MAX: usize = 10 * 1024;
/// The most names in one sentence.
pub const NAMES_SHOWN_MAX: usize = 5;

pub struct Subject<'s> {
    pub record: &'s Record,
    /// The server's state before the change. It is set only if the record is about to be committed
    /// together with a change.
    pub core: Option<&'s Core>,
    /// The change that is about to be committed.
    pub changes: Option<&'s Changes>,
    /// The result of the operation's [`Search`](super::Search).
    pub found: Option<&'s Description>,
    /// The outcome of the change, once it has been committed and judged.
    pub verdict: Option<&'s Verdict>,
}

/// The part of a notification that depends on the kind of event.
#[derive(Clone)]
pub struct Description {
    pub sentence: String,
    /// A command that reverses the change, and can be run exactly as printed.
    pub undo: Option<String>,
    pub next_step: Option<String>,
    /// The names of the affected resources, if they are not among the resources of the audit
    /// record.
    pub names: Vec<String>,
}

impl Subject<'_> {
    pub fn operation(&self) -> &str {
        &self.record.operation
    }

    pub fn is_success(&self) -> bool {
        self.record.outcome == Outcome::Success
    }

    /// Returns false for a call that succeeded without committing anything.
    pub fn is_change(&self) -> bool {
        self.core.is_some() || self.record.identity.kind == IdentityKind::Internal
    }

    /// Returns a parameter of any type.
    pub fn value(&self, name: &str) -> Option<&Value> {
        self.record.parameters.as_ref()?.get(name)
    }

    /// Returns the value that the operation has noted under `name` with `Call::note_additional`.
    pub fn noted(&self, name: &str) -> Option<&Value> {
        self.record.additional.as_ref()?.get(name)
    }

    /// Returns the items of a list, or none.
    pub fn items(list: Option<&Value>) -> &[Value] {
        match list {
            Some(Value::List(items)) => items,
            _ => &[],
        }
    }

    /// Returns the texts in a list.
    pub fn texts(list: Option<&Value>) -> Vec<&str> {
        let items = Self::items(list).iter();
        items.filter_map(Value::as_text).collect()
    }

    /// Returns the account in the ARN of the first resource, or else the caller's.
    pub fn owner(&self) -> AccountId {
        let arn = ArnParts::parse(self.arn()).ok();
        arn.and_then(|arn| arn.account.parse().ok())
            .unwrap_or(self.record.account)
    }

    /// Returns the KMS key that is the audit record's first resource, as it was before the change.
    pub fn former_key(&self) -> Option<Arc<Key>> {
        let record = self.record;
        resolve_key(self.core?, record.account, &record.region, self.arn()).ok()?
    }

    pub fn parameter(&self, name: &str) -> Option<&str> {
        text(self.record.parameters.as_ref(), name)
    }

    pub fn response(&self, name: &str) -> Option<&str> {
        text(self.record.response.as_ref(), name)
    }

    pub fn detail(&self, name: &str) -> Option<&str> {
        text(self.record.details.as_ref(), name)
    }

    /// Returns the ARN of the first resource, or "".
    pub fn arn(&self) -> &str {
        self.record
            .resources
            .first()
            .map_or("", |resource| &resource.arn)
    }

    /// Returns a stored resource or trust policy for an undo command, with ARNs in place of unique
    /// IDs.
    pub fn shown_policy(&self, stored: &str, grammar: Grammar) -> Option<String> {
        let policy = Policy::parse_stored(stored, grammar).ok()?;
        let shown = show(&self.core?.records, &policy, self.record.region.partition()).ok()?;
        inline_policy(&shown.to_pretty())
    }

    /// Returns the commands that turn the `new` tags of the resource `target` back into the `old`
    /// ones. `words` are those that remove and add tags, and `members` name the two parts of a tag.
    pub fn former_tags(
        &self,
        [old, new]: [&[TagRecord]; 2],
        words: [&str; 2],
        target: &[(&str, &str)],
        [key, value]: [&str; 2],
    ) -> Option<String> {
        let added = new
            .iter()
            .filter(|tag| old.iter().all(|one| one.key != tag.key));
        let added = Vec::from_iter(added.map(|tag| json!(tag.key)));
        let lost = old.iter().filter(|tag| !new.contains(tag));
        let lost = Vec::from_iter(lost.map(|tag| json!({key: tag.key, value: tag.value})));
        let steps = words.into_iter().zip([("tag-keys", added), ("tags", lost)]);
        let steps = steps.filter(|(_, (_, items))| !items.is_empty());
        // As JSON, no tag is taken for an option or a file.
        let commands = steps.map(|(words, (option, items))| {
            let list = json!(items).to_string();
            self.aws(words, &[target, &[(option, list.as_str())]].concat())
        });
        commands.reduce(|first, second| format!("{first} && {second}"))
    }

    /// Returns a command of the AWS CLI for the Region of the call. `words` is not quoted for the
    /// shell, so it must be a constant. The server's address is added when the message is sent.
    pub fn aws(&self, words: &str, options: &[(&str, &str)]) -> String {
        let command = Command::aws(words, &self.record.region);
        let add = |command: Command, (name, value): &(&str, &str)| command.option(name, value);
        options.iter().fold(command, add).to_string()
    }
}

impl Description {
    pub fn new(sentence: impl Into<String>, undo: impl Into<Option<String>>) -> Self {
        Self {
            sentence: sentence.into(),
            undo: undo.into(),
            next_step: None,
            names: Vec::new(),
        }
    }

    /// Returns a description with only a command, for a change whose verdict supplies the sentence.
    pub fn undoing(undo: impl Into<Option<String>>) -> Self {
        Self::new("", undo)
    }

    /// Describes a judged change by its own sentence and its `findings`, unless it has none of them.
    pub(super) fn of_verdict(verdict: &Verdict, findings: [&Option<String>; 2]) -> Option<Self> {
        let sentences = verdict
            .sentence
            .iter()
            .chain(findings.into_iter().flatten());
        let sentences = Vec::from_iter(sentences.map(String::as_str));
        (!sentences.is_empty()).then(|| Self {
            next_step: verdict.next_step.clone(),
            ..Self::new(sentences.join(" "), verdict.undo.clone())
        })
    }

    /// Returns a description that only names the operation.
    pub fn of_call(subject: &Subject<'_>) -> Self {
        Self::new(format!("{} was called.", subject.operation()), None)
    }

    /// Returns a description with advice instead of a command, for a change whose reversal needs
    /// input that only the reader has.
    pub fn advising(sentence: String, next_step: String) -> Self {
        Self {
            next_step: Some(next_step),
            ..Self::new(sentence, None)
        }
    }

    /// Appends the sentence and names of `other`, which describes another harm of the same change.
    /// One command reverses the change, so the undo command and advice of `other` replace those of
    /// `self` where it has them.
    #[must_use]
    pub fn and(mut self, other: Option<Self>) -> Self {
        let Some(mut other) = other else {
            return self;
        };
        other.names.retain(|name| !self.names.contains(name));
        self.names.append(&mut other.names);
        Self {
            sentence: format!("{} {}", self.sentence, other.sentence),
            undo: other.undo.or(self.undo),
            next_step: other.next_step.or(self.next_step),
            names: self.names,
        }
    }

    /// Adds names of affected resources.
    #[must_use]
    pub fn naming<'n>(mut self, names: impl IntoIterator<Item = &'n str>) -> Self {
        self.names.extend(names.into_iter().map(str::to_owned));
        self
    }
}

/// Returns a policy as one line. `<` and backticks become JSON escapes, because the filters of
/// webhook templates would alter them. Returns `None` if the policy is too long, or if it names a
/// deleted principal and so cannot be stored again.
pub fn inline_policy(document: &str) -> Option<String> {
    let json: serde_json::Value = serde_json::from_str(document).ok()?;
    if names_deleted_principal(&json) {
        return None;
    }
    let line = json
        .to_string()
        .replace('<', r"\u003c")
        .replace('`', r"\u0060");
    (quoted(&line).len() <= POLICY_BYTES_MAX).then_some(line)
}

/// Returns whether a shown policy names a deleted user or role, which appears as its unique ID
/// instead of an ARN.
fn names_deleted_principal(policy: &serde_json::Value) -> bool {
    fn each(value: &serde_json::Value) -> &[serde_json::Value] {
        value
            .as_array()
            .map_or(slice::from_ref(value), Vec::as_slice)
    }
    each(&policy["Statement"])
        .iter()
        .flat_map(|statement| [&statement["Principal"], &statement["NotPrincipal"]])
        .flat_map(|principal| each(&principal["AWS"]))
        .filter_map(serde_json::Value::as_str)
        .any(|name| name.starts_with("AIDA") || name.starts_with("AROA"))
}

/// Joins the first [`NAMES_SHOWN_MAX`] of `names` with commas, and adds "others" if there are more.
pub fn enumerate(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut names = names.into_iter().map(|name| name.as_ref().to_owned());
    let mut shown = Vec::from_iter(names.by_ref().take(NAMES_SHOWN_MAX));
    shown.extend(names.next().map(|_| "others".to_owned()));
    shown.join(", ")
}

fn text<'v>(object: Option<&'v Value>, name: &str) -> Option<&'v str> {
    object?.get(name)?.as_text()
}

#[cfg(test)]
mod tests;
