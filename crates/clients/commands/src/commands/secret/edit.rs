//! `strongroom secret edit`.

use std::io::{self, IsTerminal};

use serde_json::{Value, json};

use super::Target;
use super::editor::Editor;
use crate::confirmation::Confirmation;
use crate::json::{member, text};
use crate::secrets::replacement::Stored;
use crate::secrets::{BYTE_ORDER_MARK, Content, Secrets, fields};
use crate::table::printable;
use crate::{BoxError, output};

const RETRY: Confirmation = Confirmation {
    warning: "Your changes are lost unless you continue.",
    question: "Return to the editor?",
    declined: "your changes were discarded",
    action: "continue",
};

pub(super) fn run(target: &Target) -> Result<(), BoxError> {
    let mut secrets = target.open()?;
    let current = secrets.call("GetSecretValue", &target.name, json!({}))?;
    let value = member(&current, "SecretString")
        .as_str()
        .ok_or("the value is binary; replace it with `strongroom secret put --file`")?;
    let (file_name, original) = match fields::indent(value) {
        Some(indented) => ("secret.json", indented),
        None => ("secret.txt", value.to_owned()),
    };
    let editor = Editor::prepare(secrets.0.runtime(), file_name, &original)?;
    let stored = loop {
        editor.run()?;
        match editor
            .read()
            .and_then(|edited| save(&mut secrets, &current, &original, &edited))
        {
            Err(error) if io::stdin().is_terminal() => {
                output::note(&format!("strongroom: {error}"));
                RETRY.require()?;
            }
            result => break result?,
        }
    };
    match stored {
        None => target.report(
            &json!({ "Name": target.name, "VersionId": text(&current, "VersionId") }),
            "unchanged; if the editor is still open, add its option to wait, as in `code --wait`",
        ),
        Some(stored) if stored.is_current => {
            target.report(&stored.response, "stored a new version")
        }
        Some(stored) => Err(format!(
            "another writer changed the secret, so your version is stored but not current\n  \
             edit it again, or overrule that change: strongroom secret rollback {} --version-id {}",
            target.name,
            text(&stored.response, "VersionId")
        )
        .into()),
    }
}

/// Returns `None` if the text is unchanged.
fn save(
    secrets: &mut Secrets,
    current: &Value,
    original: &str,
    edited: &Content,
) -> Result<Option<Stored>, BoxError> {
    let edited = edited.text().ok_or("save the file in UTF-8")?;
    // Editors may add a byte-order mark, and end the last line.
    let edited = match original.starts_with(BYTE_ORDER_MARK) {
        true => edited,
        false => edited.trim_start_matches(BYTE_ORDER_MARK),
    };
    let edited = match edited
        .strip_suffix('\n')
        .filter(|_| !original.ends_with('\n'))
    {
        Some(line) if original.ends_with('\r') => line,
        Some(line) => line.strip_suffix('\r').unwrap_or(line),
        None => edited,
    };
    if edited == original {
        return Ok(None);
    }
    if edited.trim().is_empty() {
        return Err("the value is empty; nothing was changed".into());
    }
    if let (Ok(_), Err(line)) = (fields::split(original), fields::split(edited)) {
        return Err(
            format!("line {line}: expected a valid JSON object; nothing was changed").into(),
        );
    }
    if let Some(name) = fields::repeated(edited) {
        let name = printable(&name);
        return Err(format!("the field {name} occurs twice; nothing was changed").into());
    }
    let (arn, version) = (text(current, "ARN"), text(current, "VersionId"));
    let stored = secrets.replace(arn, Some(version), &Content::of_text(edited))?;
    Ok(Some(stored.ok_or("the secret no longer exists")?))
}
