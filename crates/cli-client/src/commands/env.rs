//! `strongroom env`: translates a settings file for PowerShell. It runs nothing from the file, and
//! prints nothing unless it understands every line.

#[cfg(test)]
mod tests;

use std::io::Write;
use std::path::{self, Path, PathBuf};

use strongroom_base::durable::{Draft, PRIVATE_MODE};
use strongroom_base::{FileFault, Secret};

use crate::settings_file::{CA_END, CA_START, CA_VARIABLES, KEEP_NODE_CA, NODE_CA, ca_file_name};
use crate::{Failed, documents, files, output, platform};

const FILE_BYTES_MAX: u64 = 8 << 20;

#[derive(clap::Args)]
pub struct Arguments {
    /// The settings, such as admin.env
    file: PathBuf,
}

#[derive(Default)]
struct Script {
    /// In their order. A variable without a value is removed.
    variables: Vec<(String, Option<String>)>,
    embedded_ca: Option<String>,
}

pub(crate) fn run(Arguments { file }: &Arguments) -> Result<(), Failed> {
    platform::forbid_dumps()?;
    if files::is_output_seen() {
        return Err(
            "this would show your credentials; to load them, append: | Invoke-Expression".into(),
        );
    }
    let text = Secret::new(documents::read_text(file, FILE_BYTES_MAX)?);
    let script = parse(text.expose()).map_err(|line| {
        FileFault::new(
            file,
            "expected `export AWS_NAME=VALUE` with a literal value, or `unset AWS_NAME`",
        )
        .at_line(line)
    })?;
    if script.variables.is_empty() {
        return Err(FileFault::new(file, "the file has no settings").into());
    }
    let embedded = script.embedded_ca.as_deref().map(save_ca).transpose()?;
    let mut statements = Secret::new(String::new());
    for (name, value) in &script.variables {
        let value = match value {
            Some(named) if CA_VARIABLES.contains(&name.as_str()) => {
                let ca = embedded
                    .clone()
                    .map_or_else(|| find_ca(Path::new(named), file), Ok)?;
                let ca = if name == NODE_CA {
                    with_earlier_node_ca(ca)?
                } else {
                    ca
                };
                literal(ca.to_str().ok_or("the path of the CA is not Unicode")?)
            }
            Some(value) => literal(value),
            None => "$null".to_owned(),
        };
        statements
            .expose_mut()
            .push_str(&format!("$env:{name} = {value}\n"));
    }
    Ok(output::print(statements.expose())?)
}

/// Returns the script, or the number of an invalid line.
fn parse(text: &str) -> Result<Script, usize> {
    let mut script = Script::default();
    let mut lines = (1_usize..).zip(text.lines().map(str::trim));
    while let Some((number, line)) = lines.next() {
        // `dev` unsets the CA of its earlier start, which plain HTTP does not use.
        if KEEP_NODE_CA.contains(&line) || line.ends_with("] || unset AWS_CA_BUNDLE") {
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
                (_, line) => pem.extend([line, "\n"]),
            }
        }
    }
    Ok(script)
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

/// Does the work of [`KEEP_NODE_CA`].
fn with_earlier_node_ca(ca: PathBuf) -> Result<PathBuf, Failed> {
    let earlier = std::env::var_os(NODE_CA).map(PathBuf::from);
    let Some(earlier) = earlier.filter(|file| file.is_file()) else {
        return Ok(ca);
    };
    let trusted = documents::read_text(&earlier, FILE_BYTES_MAX)?;
    let ours = documents::read_text(&ca, FILE_BYTES_MAX)?;
    match trusted.contains(&ours) {
        true => Ok(earlier),
        false => save_ca(&format!("{trusted}\n{ours}")),
    }
}

fn save_ca(pem: &str) -> Result<PathBuf, Failed> {
    let folder = platform::cache_folder()?;
    let path = folder.join(ca_file_name(pem));
    let write = || {
        platform::create_private_folder(&folder)?;
        let mut draft = Draft::beside(&path, PRIVATE_MODE)?;
        draft.write_all(pem.as_bytes())?;
        draft.replace()
    };
    if !path.exists() {
        write().map_err(|error| files::not_created(&path, &error))?;
    }
    Ok(path)
}

/// The path of a Linux machine is not absolute on Windows, where any user could create it.
fn find_ca(named: &Path, settings: &Path) -> Result<PathBuf, Failed> {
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

/// Returns an expression in ASCII. PowerShell decodes a program's output with the console's code
/// page, and also takes typographic quotes for quotes.
fn literal(value: &str) -> String {
    let mut text = String::from("'");
    for unit in value.encode_utf16() {
        match u8::try_from(unit) {
            Ok(b'\'') => text.push_str("''"),
            Ok(byte @ b' '..=b'~') => text.push(byte.into()),
            _ => text.push_str(&format!("' + [char]{unit} + '")),
        }
    }
    text + "'"
}
