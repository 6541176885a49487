//! Asks the runner of GitHub Actions to hide values in a job's log (GitHub Docs, "Workflow commands",
//! `add-mask`). A request contains the value, so only the runner may get it.

use std::collections::BTreeSet;
use std::io::{self, Write};

use serde_json::Value;
use strongroom_base::Secret;

use super::Content;
use crate::api_client::variable;
use crate::{BoxError, output, platform};

/// The processes of a step have this variable, but the runner does not.
const STEP_VARIABLE: &str = "GITHUB_ENV";
/// The runner hides a mask wherever it occurs, and drops each output of the job that contains it.
/// Shorter texts, such as `1`, `prod` or `false`, occur everywhere, and their gaps give them away.
const MASK_CHARS_MIN: usize = 6;

/// The option that turns masks off.
#[derive(Clone, clap::Args)]
pub struct Masking {
    /// In GitHub Actions, do not hide the values in the job's log
    #[arg(long)]
    no_mask: bool,
}

impl Masking {
    /// Hides `content`, also in the form that it has in JSON.
    pub(crate) fn hide_content(&self, content: &Content) -> Result<(), BoxError> {
        let text = content
            .text()
            .map(str::to_owned)
            .or_else(|| content.base64());
        // Its quotes must not bring a short text up to the length of a mask.
        let quoted = text
            .filter(|text| is_long(text.trim()))
            .map(|text| Secret::new(Value::from(text).to_string()));
        self.hide(quoted.iter().map(|quoted| quoted.expose().as_str()))
    }

    /// Returns whether this process is a step of a job, and masks are not turned off.
    pub(crate) fn is_needed(&self) -> bool {
        // A service container also has GITHUB_ACTIONS, but the runner does not filter its log.
        !self.no_mask
            && variable("GITHUB_ACTIONS").is_some_and(|text| text == "true")
            && variable(STEP_VARIABLE).is_some()
    }

    /// Hides `values` from now on, if this process is a step of a job. Standard output may be data,
    /// and the runner reads standard error too.
    pub fn hide<'v>(&self, values: impl Iterator<Item = &'v str>) -> Result<(), BoxError> {
        if !self.is_needed() {
            return Ok(());
        }
        if !platform::is_error_output_for_outsider(STEP_VARIABLE) {
            output::note(
                "strongroom: warning: the values are not masked in the job's log, because standard \
                 error may not lead to the runner; to accept that, pass --no-mask",
            );
            return Ok(());
        }
        let requests = Secret::new(requests(values));
        io::stderr()
            .write_all(requests.expose().as_bytes())
            .map_err(|error| format!("cannot mask the values in the job's log: {error}"))?;
        // The runner reads the two outputs separately, and must know the masks first.
        platform::wait_until_error_output_is_read();
        Ok(())
    }
}

pub(super) fn requests<'v>(values: impl Iterator<Item = &'v str>) -> String {
    let mut masks = BTreeSet::new();
    values.for_each(|value| add_value(value, &mut masks));
    let request = |mask: &String| format!("::add-mask::{}\n", mask.replace('%', "%25"));
    // An unfinished line of an earlier program would turn the first request into text.
    ["\n".to_owned()]
        .into_iter()
        .chain(masks.iter().map(request))
        .collect()
}

/// A program that gets JSON prints its members without the rest, and these may be JSON again.
fn add_value(value: &str, masks: &mut BTreeSet<String>) {
    add_lines(value, masks);
    if let Ok(document @ (Value::Object(_) | Value::Array(_) | Value::String(_))) =
        serde_json::from_str(value)
    {
        add_members(&document, masks);
    }
}

/// The runner filters each line by itself. A line such as `}` would hide that character everywhere.
fn add_lines(value: &str, masks: &mut BTreeSet<String>) {
    let lines = value.split(['\r', '\n']).map(str::trim);
    let is_content = |line: &&str| !line.chars().all(|letter| "{}[],'\"".contains(letter));
    let lines = lines.filter(is_content).filter(|line| is_long(line));
    masks.extend(lines.map(str::to_owned));
}

fn is_long(text: &str) -> bool {
    text.chars().count() >= MASK_CHARS_MIN
}

/// The parser limits the depth, and each level of quoting doubles the escapes.
fn add_members(document: &Value, masks: &mut BTreeSet<String>) {
    match document {
        Value::String(text) => add_value(text, masks),
        Value::Array(items) => items.iter().for_each(|item| add_members(item, masks)),
        Value::Object(members) => members.values().for_each(|item| add_members(item, masks)),
        Value::Number(number) => add_lines(&number.to_string(), masks),
        Value::Null | Value::Bool(_) => {}
    }
}
