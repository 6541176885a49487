//! The policy file of `account guardrail set`. AWS's sample SCPs only deny, because AWS attaches
//! FullAWSAccess beside them. As an account's only guardrail, such a policy denies every call.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use serde::de::IgnoredAny;
use strongroom_base::FileFault;
use strongroom_core::access::guardrails::GUARDRAIL_BYTES_MAX;
use strongroom_policy::{Effect, Grammar, Policy, statement_places};

use crate::config::documents;
use crate::confirmation::Confirmation;
use crate::{BoxError, output};

/// IAM User Guide, "IAM JSON policy elements reference": what a policy has.
const ELEMENTS: [&str; 3] = ["Version", "Id", "Statement"];

const ALLOW_ALL: &str = r#"{"Effect": "Allow", "Action": "*", "Resource": "*"}"#;

const DENY_ALL: Confirmation = Confirmation {
    warning: "This guardrail has no Allow statement, so it denies every action to the whole account, \
              even kms:Decrypt. To deny only what it lists, set it with --allow-everything-else.",
    question: "Deny everything?",
    declined: "the guardrail was not changed",
    action: "deny everything",
};

#[derive(clap::Args)]
pub(super) struct GuardrailFile {
    /// An identity-based policy in JSON; actions that it does not allow are denied
    file: PathBuf,
    /// Add a statement that allows all that the policy does not deny, as AWS's sample SCPs assume
    #[arg(long)]
    allow_everything_else: bool,
    /// Do not ask before setting a guardrail that denies everything
    #[arg(long)]
    yes: bool,
}

impl GuardrailFile {
    /// Returns the guardrail to store, after a warning if it allows nothing.
    pub(super) fn document(&self) -> Result<String, BoxError> {
        let text = read(&self.file)?;
        let policy = Policy::parse(&text, Grammar::Identity).map_err(|error| error.to_string())?;
        let mut statements = policy.statements().iter();
        let allow = statements.position(|statement| statement.effect == Effect::Allow);
        if self.allow_everything_else {
            return match allow {
                None => allow_everything_else(text),
                Some(index) => Err(format!(
                    "statement {} is an Allow, which --allow-everything-else would override; omit \
                     the option, or remove the Allow statements",
                    index.saturating_add(1)
                )
                .into()),
            };
        }
        if allow.is_none() {
            // A script that freezes an account must not be stopped by a question.
            if self.yes || !io::stdin().is_terminal() {
                output::note(&format!("strongroom: warning: {}", DENY_ALL.warning));
            } else {
                DENY_ALL.require()?;
            }
        }
        Ok(text)
    }
}

/// Appends [`ALLOW_ALL`], keeping the layout of the file and the numbers of its statements.
fn allow_everything_else(mut text: String) -> Result<String, BoxError> {
    let mut places = statement_places(&text).map_err(|error| error.to_string())?;
    let last = places.pop().ok_or("the policy has no statement")?.text;
    let rest = text.get(last.end..).unwrap_or_default();
    if rest.trim_start().starts_with(']') {
        text.insert_str(last.end, &format!(",\n  {ALLOW_ALL}"));
    } else {
        text.insert_str(last.end, &format!(",\n  {ALLOW_ALL}]"));
        text.insert(last.start, '[');
    }
    if text.len() > GUARDRAIL_BYTES_MAX {
        return Err(format!(
            "with the added statement, the guardrail is longer than {GUARDRAIL_BYTES_MAX} bytes; \
             remove white space from the file"
        )
        .into());
    }
    Ok(text)
}

/// Reads at most one byte more than a guardrail may have: the server refuses what is longer.
fn read(path: &Path) -> Result<String, BoxError> {
    let most = u64::try_from(GUARDRAIL_BYTES_MAX)?.saturating_add(1);
    let text = documents::read_text(path, most)?;
    // Of a policy, the server tells what is there. A file that was named by mistake may hold secrets.
    let elements: BTreeMap<String, IgnoredAny> = documents::from_json(path, &text)?;
    let is_policy = elements
        .keys()
        .all(|name| ELEMENTS.contains(&name.as_str()));
    if !is_policy {
        let reason = "not a policy document; expected only the elements Version, Id and Statement";
        return Err(FileFault::new(path, reason).into());
    }
    Ok(text)
}
