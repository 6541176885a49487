//! `strongroom explain --request`: the decision that denied a call, as its audit record keeps it.
//!
//! A new evaluation would lack the call's session and most of its condition keys, and could allow it.

use strongroom_admin::socket::request;
use strongroom_audit::cloudtrail::DECISION;
use strongroom_audit::{Outcome, Record, Value};
use strongroom_aws::time::iso8601;
use strongroom_commands::commands::explain::past_call::{Decision, DeniedCall, Statement};
use strongroom_core::storage::records::decisions::{DecisionRecord, StatementRecord};
use strongroom_server::services::explain::{ExplainQuestion, Explanation, MatchedStatement};

use super::audit_record;
use crate::BoxError;
use crate::operator::{Server, quoted};
use crate::table::printable;

/// Explains the call with the request ID or event ID `id`. Fails unless it was denied.
pub(super) fn explain(server: &Server, id: &str) -> Result<DeniedCall, BoxError> {
    let _source = crate::commands::audit::evicted::attach(server)?;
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
        principal: record
            .hsm_detail("user")
            .unwrap_or(&record.identity.arn)
            .to_owned(),
        operation,
        time: iso8601(record.time),
        source_address: record
            .hsm_detail("source")
            .unwrap_or(&record.source_address)
            .to_owned(),
        message: message.to_owned(),
        suggested_options: is_unexplained
            .then(|| suggest_options(&record, message))
            .flatten(),
        similar_request,
        recorded: recorded.map(decision),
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
    let question = request::Explain(ExplainQuestion {
        principal: record.identity.arn.clone(),
        action: denied_action(message)?.to_owned(),
        resource: Some(resource?.as_text()?.to_owned()),
        region: record.region.to_string(),
        context,
    });
    match server.ask(question) {
        Ok(explanation) => (!explanation.allowed).then_some(explanation),
        Err(error) => {
            let text = format!("strongroom: cannot evaluate a similar request: {error}");
            crate::output::note(&printable(&text));
            None
        }
    }
}

fn decision(record: DecisionRecord) -> Decision {
    Decision {
        name: match record.is_explicit {
            true => "explicit-deny".to_owned(),
            false => "implicit-deny".to_owned(),
        },
        action: record.action,
        resource: record.resource,
        reason: record.reason,
        missing: record.missing,
        policies_without_allow: record.policies,
        statements: record.statements.into_iter().map(statement).collect(),
    }
}

fn statement(record: StatementRecord) -> Statement {
    let conditions = record.conditions.into_iter();
    Statement {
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
