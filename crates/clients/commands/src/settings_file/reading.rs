//! Reads a settings file as data, however it was saved or pasted. Nothing in it runs, and a line that
//! is not understood refuses the whole file.

use std::path::{self, Path, PathBuf};

use strongroom_base::{FileFault, Secret, saved};

use super::{CA_END, CA_START, CA_VARIABLES, KEEP_NODE_CA};
use crate::{BoxError, files};

const FILE_BYTES_MAX: u64 = 8 << 20;
const PEM_BOUNDARIES: [&str; 2] = ["-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----"];

/// The content of a settings file.
#[derive(Default)]
pub(crate) struct Script {
    /// In their order. A variable without a value is removed.
    pub(crate) variables: Vec<(String, Option<String>)>,
    /// Certificates in PEM, and nothing else.
    pub(crate) embedded_ca: Option<String>,
}

impl Script {
    /// Reads `file`, or standard input for `-`.
    pub(crate) fn read(file: &Path) -> Result<Self, BoxError> {
        let text: Secret<String> = saved::read_text(files::open(file)?.content, FILE_BYTES_MAX)
            .map_err(|error| FileFault::unreadable(file, &error))?;
        let script = parse(text.expose()).map_err(|line| {
            FileFault::new(
                file,
                "expected `export AWS_NAME=VALUE` with a literal value, or `unset AWS_NAME`; if the \
                 file was cut or its lines were wrapped, send it as an attachment",
            )
            .at_line(line)
        })?;
        match script.variables.is_empty() {
            true => Err(FileFault::new(file, "the file has no settings").into()),
            false => Ok(script),
        }
    }

    /// Returns the value that a shell would have after the file.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        let (_, value) = self.variables.iter().rfind(|(own, _)| own == name)?;
        value.as_deref()
    }
}

/// Returns the script, or the number of an invalid line.
pub(super) fn parse(text: &str) -> Result<Script, usize> {
    let mut script = Script::default();
    // Text copied from some terminals ends its lines with CR alone.
    let ending = if text.contains('\n') { '\n' } else { '\r' };
    let mut lines = (1_usize..)
        .zip(text.split(ending))
        .filter_map(|(number, line)| {
            // Mail quotes with `>`, and chats put code between backticks.
            let line =
                line.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '>');
            (!line.is_empty() && !line.starts_with("```")).then(|| (number, line.trim_end()))
        });
    while let Some((number, line)) = lines.next() {
        // `dev` unsets the CA of its earlier start, which plain HTTP does not use.
        if line.starts_with('#')
            || KEEP_NODE_CA.contains(&line)
            || line.ends_with("] || unset AWS_CA_BUNDLE")
        {
            continue;
        }
        if line != CA_START {
            script.variables.extend(assignments(line).ok_or(number)?);
            continue;
        }
        let pem = script.embedded_ca.insert(String::new());
        loop {
            match lines.next().ok_or(number)? {
                (_, CA_END) => break,
                (_, line) if is_of_certificate(line) => pem.extend([line, "\n"]),
                (number, _) => return Err(number),
            }
        }
    }
    Ok(script)
}

fn is_of_certificate(line: &str) -> bool {
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
    PEM_BOUNDARIES.contains(&line) || line.bytes().all(is_base64)
}

fn assignments(line: &str) -> Option<Vec<(String, Option<String>)>> {
    let words = shlex::split(line)?;
    let Some((command, operands)) = words.split_first() else {
        return Some(Vec::new());
    };
    // Outside single quotes, a shell would expand these, or start another command.
    let unescaped = line.replace(r"\'", "");
    if unescaped
        .split('\'')
        .step_by(2)
        .any(|part| part.contains(['$', '`', ';', '&', '|']))
    {
        return None;
    }
    let assignment = |operand: &String| {
        let (name, value) = match (command.as_str(), operand.split_once('=')) {
            ("export", Some((name, value))) => (name, Some(value.to_owned())),
            ("unset", None) => (operand.as_str(), None),
            _ => return None,
        };
        let is_setting = name.starts_with("AWS_") || CA_VARIABLES.contains(&name);
        let is_plain = name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        (is_setting && is_plain).then(|| (name.to_owned(), value))
    };
    operands
        .iter()
        .map(assignment)
        .collect::<Option<_>>()
        .filter(|_| !operands.is_empty())
}

/// The path of a Linux machine is not absolute on Windows, where any user could create it.
pub(crate) fn find_ca(named: &Path, settings: &Path) -> Result<PathBuf, BoxError> {
    let beside = path::absolute(settings)?.with_file_name(named.file_name().unwrap_or_default());
    let found = [named, &beside]
        .into_iter()
        .find(|path| path.is_absolute() && path.is_file());
    found.map(Path::to_owned).ok_or_else(|| {
        format!(
            "the CA is not on this machine; copy {} to {}",
            named.display(),
            beside.display()
        )
        .into()
    })
}
