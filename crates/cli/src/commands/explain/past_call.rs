//! `strongroom explain --request`: the decision that denied a call, as its audit record keeps it.
//!
//! A new evaluation would lack the call's session and most of its condition keys, and could allow it.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use serde::Serialize;
use strongroom_audit::cloudtrail::DECISION;
use strongroom_audit::{Outcome, Record, Value};
use strongroom_aws::time::iso8601;
use strongroom_core::storage::records::decisions::{DecisionRecord, StatementRecord};
use strongroom_server::operators::admin::{Answer, Question};
use strongroom_server::services::explain::{ExplainQuestion, Explanation, MatchedStatement};

use super::{audit_record, tell_statement, told};
use crate::Failed;
use crate::operator::{Server, quoted};
use crate::table::printable;

/// A denied call. The fields have the meaning of those in [`Explanation`].
#[derive(Serialize)]
pub(super) struct DeniedCall {
    pub(super) allowed: bool,
    pub(super) principal: String,
    pub(super) operation: String,
    pub(super) time: String,
    pub(super) source_address: String,
    pub(super) message: String,
    #[serde(flatten)]
    pub(super) recorded: Option<Decision>,
    /// If no decision is recorded, why the current policies deny a similar request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) similar_request: Option<Box<Explanation>>,
    /// If neither explains the denial, the options of `explain` with which to go on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) suggested_options: Option<String>,
}

#[derive(Serialize)]
pub(super) struct Decision {
    #[serde(rename = "decision")]
    pub(super) name: String,
    pub(super) action: String,
    pub(super) resource: String,
    pub(super) reason: String,
    pub(super) missing: Option<String>,
    pub(super) policies_without_allow: Vec<String>,
    pub(super) statements: Vec<Statement>,
}

#[derive(Serialize)]
pub(super) struct Statement {
    #[serde(flatten)]
    pub(super) quoted: MatchedStatement,
    /// The condition keys that it tests, with the call's values.
    pub(super) conditions: BTreeMap<String, Vec<String>>,
}

/// Explains the call with the request ID or event ID `id`. Fails unless it was denied.
pub(super) fn explain(server: &Server, id: &str) -> Result<DeniedCall, Failed> {
    let record = audit_record::find(&server.data()?, id)?;
    let operation = format!("{}:{}", record.service, record.operation);
    let Some(message) = audit_record::denial_message(&record) else {
        let outcome = match &record.outcome {
            Outcome::Success => "succeeded".to_owned(),
            Outcome::Exception { code, message } => format!("failed with {code}: {message}"),
        };
        return Err(printable(&format!("this call was not denied: {operation} {outcome}")).into());
    };
    let encoded = record
        .additional
        .as_ref()
        .and_then(|data| data.get(DECISION)?.as_text());
    let recorded = encoded.map(DecisionRecord::from_text).transpose().map_err(
        |_| "cannot read the recorded decision; use the server's version of this program",
    )?;
    let similar_request = match recorded {
        Some(_) => None,
        None => evaluate_similar(server, &record, message),
    };
    let is_unexplained = recorded.is_none() && similar_request.is_none();
    Ok(DeniedCall {
        allowed: false,
        principal: record.identity.arn.clone(),
        operation,
        time: iso8601(record.time),
        source_address: record.source_address.clone(),
        message: message.to_owned(),
        suggested_options: is_unexplained
            .then(|| suggest_options(&record, message))
            .flatten(),
        similar_request,
        recorded: recorded.map(Decision::from),
    })
}

fn denied_action(message: &str) -> Option<&str> {
    let (_, rest) = message.split_once(" is not authorized to perform: ")?;
    rest.split(' ').next()
}

/// The operator supplies the resource: the record of a Decrypt, for one, need not name it.
fn suggest_options(record: &Record, message: &str) -> Option<String> {
    Some(format!(
        "--principal {} --action {} --region {} --resource ARN",
        quoted(record.identity.arn.as_ref()),
        quoted(denied_action(message)?.as_ref()),
        record.region
    ))
}

/// The log omits decisions about another account's key, which only operators may see. This asks
/// the server with the inputs that the record has. An answer other than a denial explains nothing.
fn evaluate_similar(server: &Server, record: &Record, message: &str) -> Option<Box<Explanation>> {
    let parameters = record.parameters.as_ref()?;
    let mut context = vec![
        ("aws:SourceIp".to_owned(), record.source_address.clone()),
        (
            "aws:SecureTransport".to_owned(),
            record.tls.is_some().to_string(),
        ),
        ("aws:UserAgent".to_owned(), record.user_agent.clone()),
    ];
    if let Some(Value::Object(pairs)) = parameters.get("encryptionContext") {
        for (key, value) in pairs {
            context.push((
                format!("kms:EncryptionContext:{key}"),
                value.as_text()?.to_owned(),
            ));
        }
    }
    let resource = parameters
        .get("keyId")
        .or_else(|| parameters.get("secretId"));
    let question = Question::Explain(ExplainQuestion {
        principal: record.identity.arn.clone(),
        action: denied_action(message)?.to_owned(),
        resource: Some(resource?.as_text()?.to_owned()),
        region: record.region.to_string(),
        context,
    });
    match server.ask(&question) {
        Ok(Answer::Explanation(explanation)) if !explanation.allowed => Some(explanation),
        Ok(_) => None,
        Err(error) => {
            let text = format!("strongroom: cannot evaluate a similar request: {error}");
            crate::output::note(&printable(&text));
            None
        }
    }
}

impl DeniedCall {
    /// Formats the explanation for a terminal.
    pub(super) fn to_text(&self) -> Result<String, fmt::Error> {
        let mut out = format!("NO: {} was denied ", printable(&self.principal));
        match &self.recorded {
            Some(decision) => decision.write(&mut out)?,
            None => writeln!(
                out,
                "{}\nNo policy decision is recorded: a rule of the service refused the call, or its \
                 resource\ndid not exist or belongs to another account.",
                self.operation
            )?,
        }
        writeln!(
            out,
            "\nThe call was {} at {} from {}. The client received:\n  {}",
            self.operation,
            self.time,
            self.source_address,
            printable(&self.message)
        )?;
        if let Some(explanation) = &self.similar_request {
            writeln!(out, "\nA similar request under the current policies:\n")?;
            out.push_str(&told(explanation)?);
        }
        if let Some(options) = &self.suggested_options {
            writeln!(
                out,
                "\nTo evaluate the current policies, replace --request with these options, and ARN \
                 with\nthe key or other resource of the call:\n  {options}"
            )?;
        }
        // Callers choose much of this text, and must not control the operator's terminal.
        Ok(out.lines().map(|line| printable(line) + "\n").collect())
    }
}

impl Decision {
    fn write(&self, out: &mut String) -> fmt::Result {
        writeln!(out, "{} on {}", self.action, printable(&self.resource))?;
        writeln!(out, "because {}.", self.reason)?;
        if !self.policies_without_allow.is_empty() {
            writeln!(out, "\nPolicies without a matching Allow:")?;
        }
        for policy in &self.policies_without_allow {
            writeln!(out, "  {policy}")?;
        }
        if self.missing.is_some() && !self.statements.is_empty() {
            writeln!(
                out,
                "\nThe call did not meet the conditions of these statements:"
            )?;
        }
        for statement in &self.statements {
            tell_statement(out, &statement.quoted)?;
            for (key, values) in &statement.conditions {
                match values.as_slice() {
                    [] => writeln!(out, "  The call had no {key}")?,
                    _ => writeln!(
                        out,
                        "  The call had {key}={}",
                        printable(&values.join(", "))
                    )?,
                }
            }
        }
        Ok(())
    }
}

impl From<DecisionRecord> for Decision {
    fn from(record: DecisionRecord) -> Self {
        Self {
            name: match record.is_explicit {
                true => "explicit-deny".to_owned(),
                false => "implicit-deny".to_owned(),
            },
            action: record.action,
            resource: record.resource,
            reason: record.reason,
            missing: record.missing,
            policies_without_allow: record.policies,
            statements: record.statements.into_iter().map(Statement::from).collect(),
        }
    }
}

impl From<StatementRecord> for Statement {
    fn from(record: StatementRecord) -> Self {
        let conditions = record.conditions.into_iter();
        Self {
            quoted: MatchedStatement {
                policy_type: record.policy_type,
                policy: record.policy,
                number: record.number,
                sid: record.sid,
                text: record.text.unwrap_or_default(),
            },
            conditions: conditions
                .map(|tested| (tested.key, tested.values))
                .collect(),
        }
    }
}
