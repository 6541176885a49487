//! The harm that operations on parameters can do, and the commands that undo it.

use strongroom_audit::Value;
use strongroom_core::harm::Harm::{Destroyed, Unusable};
use strongroom_core::harm::{Declaration, Description, Subject};

use crate::queries::{Found, PARAMETERS, parameter};
use crate::records::ParameterRecord;

/// Advises how to reverse a call that gives the latest version of a parameter another key.
pub const KEY_UNDO: Declaration = Declaration::undo(former_key);
pub(crate) const TAGS_UNDO: Declaration = Declaration::undo(former_tags);
pub(crate) const LABELS_UNDO: Declaration = Declaration::undo(former_labels);
pub(crate) const DELETED: Declaration = Declaration::new(Destroyed, deletion);
pub(crate) const UNLABELLED: Declaration = Declaration::new(Unusable, removed_labels);

fn deletion(subject: &Subject<'_>) -> Option<Description> {
    let names = match subject.parameter("name") {
        Some(name) => vec![name],
        None => answered(subject, "deletedParameters"),
    };
    let sentence = match names.as_slice() {
        [] => return None,
        [name] => format!("The parameter {name} was deleted, with all its versions."),
        _ => format!(
            "The parameters {} were deleted, with all their versions.",
            names.join(", ")
        ),
    };
    let next_step = "choose a backup, and see `strongroom backup recover --help`";
    Some(Description::advising(sentence, next_step.to_owned()))
}

fn removed_labels(subject: &Subject<'_>) -> Option<Description> {
    let (name, labels) = (
        subject.parameter("name")?,
        answered(subject, "removedLabels"),
    );
    let (Some(Value::Integer(version)), false) =
        (subject.value("parameterVersion"), labels.is_empty())
    else {
        return None;
    };
    let command = labelling(subject, name, *version, &labels);
    Some(Description::new(
        format!(
            "The parameter {name} has lost the labels {}. Reads that use them fail.",
            labels.join(", ")
        ),
        command,
    ))
}

fn labelling(subject: &Subject<'_>, name: &str, version: i64, labels: &[&str]) -> String {
    // As JSON, a label that begins with a hyphen is no option.
    let list = format!("[\"{}\"]", labels.join("\",\""));
    subject.aws(
        "ssm label-parameter-version",
        &[
            ("name", name),
            ("parameter-version", &version.to_string()),
            ("labels", &list),
        ],
    )
}

fn former_labels(subject: &Subject<'_>) -> Option<Description> {
    let (old, new) = replaced(subject)?;
    let (name, labels) = (new.shown_name(), old.record.labels.iter());
    let moved = labels.filter(|(label, version)| new.labels.get(*label) != Some(*version));
    let commands =
        moved.map(|(label, version)| labelling(subject, &name, *version, &[label.as_str()]));
    let undo = commands.reduce(|first, second| format!("{first} && {second}"));
    Some(Description::undoing(undo))
}

fn former_key(subject: &Subject<'_>) -> Option<Description> {
    let (old, new) = replaced(subject)?;
    let former = old.record.latest.key_arn();
    (former != new.latest.key_arn()).then(|| Description {
        next_step: Some(match former {
            Some(key) => format!("put its value again with the former key, {key}"),
            None => "let its readers decrypt with its key".to_owned(),
        }),
        ..Description::undoing(None)
    })
}

fn former_tags(subject: &Subject<'_>) -> Option<Description> {
    let (old, new) = replaced(subject)?;
    let name = new.shown_name();
    let undo = subject.former_tags(
        [&old.record.tags, &new.tags],
        ["ssm remove-tags-from-resource", "ssm add-tags-to-resource"],
        &[("resource-type", "Parameter"), ("resource-id", &name)],
        ["Key", "Value"],
    )?;
    Some(Description::undoing(undo))
}

/// Returns the parameter that the call replaces, and its new record.
fn replaced(subject: &Subject<'_>) -> Option<(Found, ParameterRecord)> {
    let new: ParameterRecord = subject.changes?.first_written(PARAMETERS)?;
    let old = parameter(&subject.core?.records, &new.name).ok()??;
    Some((old, new))
}

fn answered<'s>(subject: &'s Subject<'_>, member: &str) -> Vec<&'s str> {
    let response = subject.record.response.as_ref();
    Subject::texts(response.and_then(|response| response.get(member)))
}
