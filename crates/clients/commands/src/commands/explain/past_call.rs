//! The explanation of a denied call, and its text.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use serde::Serialize;
use strongroom_aws::strongroom::explanation::{Explanation, MatchedStatement};

use super::{tell_statement, told};
use crate::table::printable;

/// A denied call. The fields have the meaning of those in [`Explanation`].
#[derive(Serialize)]
pub struct DeniedCall {
    pub allowed: bool,
    pub principal: String,
    pub operation: String,
    pub time: String,
    pub source_address: String,
    pub message: String,
    #[serde(flatten)]
    pub recorded: Option<Decision>,
    /// If no decision is recorded, why the current policies deny a similar request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub similar_request: Option<Box<Explanation>>,
    /// If neither explains the denial, the options of `explain` with which to go on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suggested_options: Option<String>,
}

#[derive(Serialize)]
pub struct Decision {
    #[serde(rename = "decision")]
    pub name: String,
    pub action: String,
    pub resource: String,
    pub reason: String,
    pub missing: Option<String>,
    pub policies_without_allow: Vec<String>,
    pub statements: Vec<Statement>,
}

#[derive(Serialize)]
pub struct Statement {
    #[serde(flatten)]
    pub quoted: MatchedStatement,
    /// The condition keys that it tests, with the call's values.
    pub conditions: BTreeMap<String, Vec<String>>,
}

impl DeniedCall {
    /// Formats the explanation for a terminal.
    pub fn to_text(&self) -> Result<String, fmt::Error> {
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
