//! The conditions as `strongroom status` lists them.

use serde::{Deserialize, Serialize};
use strongroom_health::{Condition, Finding, Severity};

/// The most occurrences of one condition that are listed or logged.
pub(super) const LISTED_MAX: usize = 20;

/// A finding in `strongroom status`. Its condition is a string instead of a `Condition`, because a
/// node may have a newer version than the command.
#[derive(Serialize, Deserialize)]
pub struct ListedFinding {
    /// The name of the condition.
    pub name: String,
    /// The severity of the condition.
    pub severity: Severity,
    /// A description of the problem.
    pub cause: String,
    /// The remedy.
    pub next_step: String,
    /// The node that reports it; present only with `--all`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
}

impl ListedFinding {
    /// Returns the finding that stands for the conditions of a node that does not answer.
    pub fn unreported() -> Self {
        Self::from(&Condition::NodeUnreachable.found(
            "the node did not report its conditions",
            "start, unseal or upgrade it; run 'strongroom status' there",
        ))
    }
}

impl From<&Finding> for ListedFinding {
    fn from(finding: &Finding) -> Self {
        Self {
            name: finding.condition.name().to_owned(),
            severity: finding.condition.severity(),
            cause: finding.cause.clone(),
            next_step: finding.next_step.clone(),
            node: None,
        }
    }
}

/// Lists the first occurrences of each condition, and one entry that counts its remaining
/// occurrences. `findings` must be sorted by condition.
pub fn list(findings: &[Finding]) -> Vec<ListedFinding> {
    let mut listed = Vec::new();
    for group in findings.chunk_by(|first, second| first.condition == second.condition) {
        listed.extend(group.iter().take(LISTED_MAX).map(ListedFinding::from));
        listed.extend(group.get(LISTED_MAX).map(|next| ListedFinding {
            cause: format!("at least {} more", group.len() - LISTED_MAX),
            ..ListedFinding::from(next)
        }));
    }
    listed
}
