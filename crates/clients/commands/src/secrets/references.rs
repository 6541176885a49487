//! Finds and expands the references between the entries of a `.env` file. It never reads the
//! environment, so a file imports the same values on every machine.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_base::Secret;

use super::dotenv::Entry;
use super::environment::is_variable;

/// Each line can double a value, so the text that references insert has a limit.
const INSERTED_BYTES_MAX: usize = 16 << 20;
const UNSUPPORTED: &str = "only $NAME, ${NAME} and ${NAME:-default} can be expanded; write the \
    value out, or put it in single quotes";
const ESCAPED: &str =
    "programs disagree on whether this $ is escaped; write the value out in single quotes";
const UNDEFINED: &str =
    "no earlier line defines this reference; define it, or put the value in single quotes";

/// Returns the offsets of the entries that have a reference.
pub(crate) fn find(entries: &[Entry]) -> Vec<usize> {
    let names = names(entries);
    let found = entries
        .iter()
        .filter(|entry| starts(entry, &names).next().is_some());
    found.map(|entry| entry.offset).collect()
}

/// Replaces each reference with an earlier value, or returns the offset of an entry and its fault.
pub(crate) fn expand(entries: &mut [Entry]) -> Result<(), (usize, &'static str)> {
    let (names, mut earlier, mut inserted) = (names(entries), BTreeMap::new(), 0);
    for entry in entries {
        let (text, mut expanded, mut done) = (entry.value.expose(), String::new(), 0);
        let is_other = |name: &str| name != entry.name && names.contains(name);
        for start in starts(entry, &names) {
            // A shell reads `\$` as an escape, and Compose `$$`, but other readers do not.
            if text.split_at(start).0.ends_with(['\\', '$']) {
                return Err((entry.offset, ESCAPED));
            }
            let (value, rest) = resolve(text.split_at(start + 1).1, is_other, &earlier)
                .map_err(|reason| (entry.offset, reason))?;
            inserted += value.len();
            if inserted > INSERTED_BYTES_MAX {
                return Err((entry.offset, "the references expand to more than 16 MiB"));
            }
            expanded.extend([text.get(done..start).unwrap_or_default(), value]);
            done = text.len() - rest.len();
        }
        expanded.push_str(text.split_at(done).1);
        entry.value = Secret::new(expanded);
        entry.dollars.clear();
        earlier.insert(entry.name.as_str(), entry.value.expose().as_str());
    }
    Ok(())
}

fn names(entries: &[Entry]) -> BTreeSet<String> {
    entries.iter().map(|entry| entry.name.clone()).collect()
}

/// Passwords contain `$` too, so a bare word counts only if it names an entry or is in upper case.
fn starts(entry: &Entry, names: &BTreeSet<String>) -> impl Iterator<Item = usize> {
    entry.dollars.iter().copied().filter(move |at| {
        let (before, after) = entry.value.expose().split_at(at + 1);
        let (word, _) = split_word(after);
        let is_name =
            is_variable(word) && (names.contains(word) || !word.contains(char::is_lowercase));
        after.starts_with(['{', '(']) || is_name && !before.ends_with("$$")
    })
}

/// Returns the value of the reference that follows a `$`, and the text after it.
fn resolve<'a>(
    text: &'a str,
    is_other_entry: impl Fn(&str) -> bool,
    earlier: &BTreeMap<&str, &'a str>,
) -> Result<(&'a str, &'a str), &'static str> {
    let (inside, rest) = match text.strip_prefix('{') {
        Some(braced) => braced.split_once('}').ok_or(UNSUPPORTED)?,
        None => split_word(text),
    };
    let (name, modifier) = split_word(inside);
    if name.is_empty() || modifier.contains(['$', '{', '\'', '"']) {
        return Err(UNSUPPORTED);
    }
    let value = earlier.get(name).copied();
    let value = match modifier.split_once('-') {
        _ if value.is_none() && is_other_entry(name) => return Err(UNDEFINED),
        Some((":", default)) => value.filter(|value| !value.is_empty()).unwrap_or(default),
        None if modifier.is_empty() => value.ok_or(UNDEFINED)?,
        _ => return Err(UNSUPPORTED),
    };
    Ok((value, rest))
}

fn split_word(text: &str) -> (&str, &str) {
    let end = text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    text.split_at(end.unwrap_or(text.len()))
}
