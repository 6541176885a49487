//! `strongroom explain`: whether somebody may do something now, and which statement says so.

pub mod past_call;
mod remote;

use std::fmt::Write;

use strongroom_audit::cloudtrail::without_controls;
use strongroom_aws::strongroom::explanation::{ExplainQuestion, Explanation, MatchedStatement};
use strongroom_base::input;

use self::past_call::DeniedCall;
use super::access_control::principals;
use super::audit::source;
use crate::api_client::{Api, region_of};
use crate::export::printable_lines;
use crate::input::identifier;
use crate::{BoxError, output};

#[derive(clap::Args)]
#[group(skip)]
#[command(mut_arg("region", |region| region.help("The Region of the request [default: that of the resource, then us-east-1 on the server, else AWS_REGION]")))]
pub struct Arguments {
    #[command(flatten)]
    pub api: Api,
    /// Explain why the call with this request ID or event ID was denied, from the audit log
    #[arg(long, value_name = "ID", value_parser = identifier)]
    #[arg(conflicts_with_all = ["principal", "action", "resource", "context"])]
    pub request: Option<String>,
    /// The caller: the name of a user or role, the ARN of a root, user, role or role session, an
    /// account ID, or a service such as s3.amazonaws.com
    #[arg(long, value_name = "WHO", value_parser = principal, required_unless_present = "request")]
    principal: Option<String>,
    /// The action, such as kms:Encrypt
    #[arg(long, value_parser = identifier, required_unless_present = "request")]
    action: Option<String>,
    /// The resource: a key ID, ARN or alias, or the ARN of another resource
    #[arg(long, value_name = "KEY", value_parser = identifier)]
    resource: Option<String>,
    /// A condition key of the request, such as kms:EncryptionContext:bucket=logs; may be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
    context: Vec<(String, String)>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

fn principal(text: &str) -> Result<String, &'static str> {
    let account = input::account_id(text).map(|id| id.as_str().to_owned());
    account.or_else(|_| identifier(text))
}

/// Returns whether `principal` names a user or role, instead of being an ARN, an account or a service.
fn is_name(principal: &str) -> bool {
    !principal.starts_with("arn:")
        && !principal.contains(".amazonaws.com")
        && input::account_id(principal).is_err()
}

/// Values may have equal signs, keys have none.
fn pair(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(key, _)| key.contains(':'));
    let (key, value) =
        pair.ok_or("expected KEY=VALUE with a condition key such as aws:SourceIp")?;
    Ok((key.trim().to_owned(), value.to_owned()))
}

/// Explains through the API.
pub fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut api_client = source::open(&arguments.api, arguments.resource.as_deref())?;
    match &arguments.request {
        Some(id) => arguments.print_call(&remote::past_call(&mut api_client, id)?),
        None => {
            let mut question = arguments.question()?;
            if is_name(&question.principal) {
                let found = principals::find(&mut api_client, None, &question.principal)?;
                question.principal = found.arn.into_string();
            }
            arguments.print(&remote::access(&mut api_client, &question)?)
        }
    }
}

impl Arguments {
    /// Returns the request that the options describe.
    pub fn question(&self) -> Result<ExplainQuestion, BoxError> {
        let action = self.action.clone().ok_or("pass --action")?;
        let resource = match self.resource.as_deref() {
            Some(key) if key != "*" && action.to_ascii_lowercase().starts_with("kms:") => {
                Some(crate::input::key(key)?)
            }
            _ => self.resource.clone(),
        };
        let own_region = resource.as_deref().and_then(region_of);
        let region = self
            .api
            .region_option()
            .or(own_region.as_ref().map(|region| region.as_str()));
        Ok(ExplainQuestion {
            principal: self.principal.clone().ok_or("pass --principal")?,
            action,
            resource,
            region: input::trim(region.unwrap_or("us-east-1")).to_ascii_lowercase(),
            context: self.context.clone(),
        })
    }

    pub fn print(&self, explanation: &Explanation) -> Result<(), BoxError> {
        let text = match self.json {
            true => without_controls(serde_json::to_string_pretty(explanation)?) + "\n",
            false => told(explanation)?,
        };
        Ok(output::print(&text)?)
    }

    pub fn print_call(&self, call: &DeniedCall) -> Result<(), BoxError> {
        let text = match self.json {
            true => without_controls(serde_json::to_string_pretty(call)?) + "\n",
            false => call.to_text()?,
        };
        Ok(output::print(&text)?)
    }
}

fn told(explanation: &Explanation) -> Result<String, std::fmt::Error> {
    let mut out = String::new();
    let (answer, may) = match explanation.allowed {
        true => ("YES", "may"),
        false => ("NO", "may not"),
    };
    let (principal, action) = (&explanation.principal, &explanation.action);
    writeln!(
        out,
        "{answer}: {principal} {may} {action} on {}",
        explanation.resource
    )?;
    writeln!(out, "because {}.", explanation.reason)?;
    for statement in &explanation.statements {
        tell_statement(&mut out, statement)?;
    }
    if let Some(message) = &explanation.message {
        writeln!(out, "\nThe client receives:\n  {message}")?;
    }
    if explanation.policies.is_empty() {
        writeln!(out, "\nNo policy was evaluated.")?;
    } else {
        writeln!(out, "\nPolicies evaluated:")?;
    }
    for policy in &explanation.policies {
        writeln!(out, "  {:<9} {}", policy.policy_type, policy.policy)?;
    }
    if !explanation.keys_without_value.is_empty() {
        writeln!(
            out,
            "\nThe result can depend on these condition keys, which --context sets:"
        )?;
    }
    for key in &explanation.keys_without_value {
        writeln!(out, "  {key}")?;
    }
    for note in &explanation.notes {
        writeln!(out, "\nNote: {note}.")?;
    }
    Ok(printable_lines(&out))
}

fn tell_statement(out: &mut String, statement: &MatchedStatement) -> std::fmt::Result {
    let sid = match &statement.sid {
        Some(sid) => format!(" \"{sid}\""),
        None => String::new(),
    };
    let (policy_type, number) = (&statement.policy_type, statement.number);
    writeln!(
        out,
        "\n{policy_type}: statement {number}{sid} of {}",
        statement.policy
    )?;
    if statement.text.is_empty() {
        writeln!(
            out,
            "  (You may not read this statement, or it was too long to record.)"
        )?;
    }
    for line in from_margin(&statement.text) {
        writeln!(out, "  {}", line.replace('\t', "    "))?;
    }
    Ok(())
}

/// The lines of a statement as if it were not part of a document: the last, which only closes it, tells how far
/// they stand from the margin there, but for the first, which is cut off at its bracket.
fn from_margin(text: &str) -> impl Iterator<Item = &str> {
    let margin = text.lines().last().map_or(0, indent);
    text.lines()
        .map(move |line| line.get(indent(line).min(margin)..).unwrap_or(line))
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}
