//! The first page of a printed report: the names of the affected resources, by cause. Markers carry
//! it, so all its parts are limited.

use serde::{Deserialize, Serialize};

use super::findings::Finding;

/// The further causes of a kind share one group.
const CAUSES_PER_KIND_MAX: usize = 3;
const CAUSE_BYTES_MAX: usize = 200;
const NAMES_MAX: usize = 20;
const NAME_BYTES_MAX: usize = 60;

/// The findings with one cause.
#[derive(Serialize, Deserialize)]
pub(super) struct Cause {
    /// The ID of their kind.
    pub kind: String,
    pub text: String,
    pub names: Vec<String>,
    pub count: usize,
}

/// Adds a finding of the resource `name`.
pub(super) fn add(causes: &mut Vec<Cause>, name: &str, finding: &Finding) {
    let (kind, mut text) = (finding.kind.id, shorten(finding.cause(), CAUSE_BYTES_MAX));
    let mut of_kind = causes.iter().filter(|cause| cause.kind == kind);
    if of_kind.clone().count() >= CAUSES_PER_KIND_MAX && of_kind.all(|cause| cause.text != text) {
        "Other causes: see each entry.".clone_into(&mut text);
    }
    let name = shorten(name, NAME_BYTES_MAX);
    match causes
        .iter_mut()
        .find(|cause| cause.kind == kind && cause.text == text)
    {
        Some(cause) => {
            cause.count = cause.count.saturating_add(1);
            cause.names.push(name);
            cause.names.truncate(NAMES_MAX);
        }
        None => causes.push(Cause {
            kind: kind.to_owned(),
            text,
            names: vec![name],
            count: 1,
        }),
    }
}

fn shorten(text: &str, bytes_max: usize) -> String {
    match (0..=bytes_max).rev().find_map(|end| text.get(..end)) {
        Some(start) if start != text => format!("{start}…"),
        _ => text.to_owned(),
    }
}
