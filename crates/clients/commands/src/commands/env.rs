//! `strongroom env`: translates a settings file for PowerShell. It runs nothing from the file, and
//! prints nothing unless it understands every line.

use std::io::Write;
use std::path::{Path, PathBuf};

use strongroom_base::Secret;
use strongroom_base::durable::{Draft, PRIVATE_MODE};

use crate::secrets::masks::Masking;
use crate::settings_file::reading::{Script, find_ca};
use crate::settings_file::{CA_VARIABLES, NODE_CA, ca_file_name};
use crate::{BoxError, documents, files, output, platform};

const FILE_BYTES_MAX: u64 = 8 << 20;
const SECRET_VARIABLES: [&str; 2] = ["AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];

#[derive(clap::Args)]
pub struct Arguments {
    /// The settings, such as admin.env
    file: PathBuf,
    #[command(flatten)]
    masking: Masking,
}

pub(crate) fn run(Arguments { file, masking }: &Arguments) -> Result<(), BoxError> {
    platform::forbid_dumps()?;
    if files::is_output_seen() {
        return Err(
            "this would show your credentials; to load them, append: | Invoke-Expression".into(),
        );
    }
    let script = Script::read(file)?;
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
    let secrets = script
        .variables
        .iter()
        .filter(|(name, _)| SECRET_VARIABLES.contains(&name.as_str()));
    masking.hide(secrets.filter_map(|(_, value)| value.as_deref()))?;
    Ok(output::print(statements.expose())?)
}

/// Node.js reads one file of CAs, so ours is combined with one that the user has set.
fn with_earlier_node_ca(ca: PathBuf) -> Result<PathBuf, BoxError> {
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

fn save_ca(pem: &str) -> Result<PathBuf, BoxError> {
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

#[cfg(test)]
mod tests;
