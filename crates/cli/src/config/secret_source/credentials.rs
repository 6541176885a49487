//! Credentials in a file, as AWS's tools keep them (`aws_access_key_id = …`) or as shells export them
//! (`export AWS_ACCESS_KEY_ID=…`).

use std::fs::File;
use std::path::Path;

use strongroom_base::{FileFault, Secret, input, saved};
use strongroom_http_client::Credentials;

const FILE_BYTES_MAX: u64 = 64 * 1024;
/// The section that is read of a file that has any.
const DEFAULT_SECTION: &str = "default";
/// How POSIX shells, cmd.exe and PowerShell begin an assignment, in lower case.
const ASSIGNMENTS: [&str; 3] = ["export", "set", "$env:"];

/// The credentials in the file at `path`, which `setting` names.
pub(crate) fn read(path: &Path, setting: &'static str) -> Result<Credentials, FileFault> {
    let file = File::open(path).map_err(|error| FileFault::unopened(setting, path, &error))?;
    let read = saved::read_text(file, FILE_BYTES_MAX);
    let text = read.map_err(|error| FileFault::unreadable(path, &error))?;
    let reason = "expected aws_access_key_id and aws_secret_access_key, each with its value on \
         one line, and under [default] if the file has profiles";
    credentials(text.expose()).ok_or_else(|| FileFault::new(path, reason))
}

fn credentials(text: &str) -> Option<Credentials> {
    Some(Credentials {
        access_key_id: value(text, "aws_access_key_id")?.to_owned(),
        secret_access_key: Secret::new(value(text, "aws_secret_access_key")?.into()),
        session_token: value(text, "aws_session_token").map(|token| Secret::new(token.to_owned())),
    })
}

fn value<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    let mut is_meant = true;
    text.split(['\r', '\n']).find_map(|line| {
        let line = input::trim(line);
        if let Some(header) = line.strip_prefix('[') {
            let section = header.split_once(']').map(|(section, _)| section.trim());
            is_meant = section == Some(DEFAULT_SECTION);
        }
        let (found, value) = line.split_once('=')?;
        let found = found.to_ascii_lowercase();
        let assigned = ASSIGNMENTS.iter().find_map(|word| found.strip_prefix(word));
        let is_it = is_meant && input::trim(assigned.unwrap_or(&found)) == name;
        // A comment behind it, for which neither AWS's tools nor services have a use.
        let comment = [" #", "\t#", " ; "]
            .iter()
            .filter_map(|start| value.find(start))
            .min();
        let value = value.get(..comment.unwrap_or(value.len()))?;
        Some(input::trim(value)).filter(|value| is_it && !value.is_empty())
    })
}

#[cfg(test)]
mod tests;
