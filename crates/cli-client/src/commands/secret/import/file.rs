//! Reads a `.env` or JSON file. Errors give only the line, because a name may be part of a value.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::Deserialize;
use strongroom_base::{FileFault, Secret, saved};

use super::batch::{Batch, Version};
use crate::documents::Lines;
use crate::secrets::fields::{self, Field};
use crate::secrets::{Content, dotenv};
use crate::{Failed, files, input};

const FILE_BYTES_MAX: usize = 256 << 20;

struct Entry {
    name: String,
    line: usize,
    content: Content,
}

/// A binary value, as `secret export` writes it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Binary {
    secret_binary: String,
}

/// Adds a secret for each entry, or the one secret `name` for all of them.
pub(super) fn read(batch: &mut Batch<'_>, path: &Path, name: Option<&str>) -> Result<(), Failed> {
    let bytes = saved::text(files::read_secret(
        path,
        "the file to import",
        FILE_BYTES_MAX,
    )?);
    let path = if files::is_standard(path) {
        Path::new("standard input")
    } else {
        path
    };
    let fault = |(line, reason)| FileFault::new(path, reason).at_line(line);
    let text = decode(bytes.expose()).map_err(fault)?;
    let entries = parse(text).map_err(fault)?;
    if let Some(name) = name {
        let members: BTreeMap<_, _> = entries
            .iter()
            .map(|entry| (&entry.name, entry.content.text()))
            .collect();
        let object = if is_json(text) {
            text.to_owned()
        } else {
            serde_json::to_string(&members)?
        };
        return batch.add("", name, |item| {
            item.versions = Version::only(Content::Text(Secret::new(object)));
            Ok(())
        });
    }
    for Entry {
        name,
        line,
        content,
    } in entries
    {
        batch.add("", &name, |item| {
            item.origin = format!("{}, line {line}", path.display());
            item.versions = Version::only(content);
            Ok(())
        })?;
    }
    Ok(())
}

fn decode(bytes: &[u8]) -> Result<&str, (usize, &'static str)> {
    let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let text = valid.split('\0').next().unwrap_or_default();
    match text.len() == bytes.len() {
        true => Ok(text),
        false => Err((
            text.split('\n').count(),
            "save the file in UTF-8, or in UTF-16 with a byte-order mark",
        )),
    }
}

fn is_json(text: &str) -> bool {
    text.trim_start().starts_with(['{', '['])
}

/// Returns at least one entry, or a line and its fault.
fn parse(text: &str) -> Result<Vec<Entry>, (usize, &'static str)> {
    let lines = Lines::of(text);
    let mut entries = Vec::new();
    if is_json(text) {
        for field in fields::split(text).map_err(|line| (line, "expected a valid JSON object"))? {
            let line = lines.at(field.offset);
            let content = content_of(&field).ok_or((line, "SecretBinary is not base64"))?;
            entries.push(Entry {
                name: field.name,
                line,
                content,
            });
        }
    } else {
        for entry in dotenv::parse(text).map_err(|(offset, reason)| (lines.at(offset), reason))? {
            entries.push(Entry {
                name: entry.name,
                line: lines.at(entry.offset),
                content: Content::Text(entry.value),
            });
        }
    }
    let mut names = BTreeSet::new();
    match entries.iter().find(|entry| !names.insert(&entry.name)) {
        Some(entry) => Err((entry.line, "an earlier entry has the same name; remove one")),
        None if entries.is_empty() => Err((1, "the file has no entries")),
        None => Ok(entries),
    }
}

fn content_of(field: &Field<'_>) -> Option<Content> {
    match serde_json::from_str::<Binary>(field.json) {
        Ok(binary) if field.json.starts_with('{') => Some(Content::Binary(Secret::new(
            input::base64(&binary.secret_binary)?,
        ))),
        _ if field.json == "null" => Some(Content::of_text("")),
        _ => Some(Content::Text(field.text())),
    }
}
