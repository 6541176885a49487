//! Asks an operator to confirm a step that cannot be undone.

use std::io::{self, IsTerminal, Write};

use crate::Failed;

/// A question and its context.
pub struct Confirmation {
    /// The consequences of the step.
    pub warning: &'static str,
    /// The question at a terminal.
    pub question: &'static str,
    /// What holds if the operator declines.
    pub declined: &'static str,
    /// Completes "pass --yes to".
    pub action: &'static str,
}

impl Confirmation {
    /// Fails unless an operator at a terminal answers yes.
    pub fn require(&self) -> Result<(), Failed> {
        let Self {
            warning,
            question,
            declined,
            action,
        } = *self;
        if !io::stdin().is_terminal() {
            return Err(format!("{declined}; pass --yes to {action}\n  {warning}").into());
        }
        write!(io::stderr(), "{warning}\n{question} [y/N] ")?;
        let mut answer = String::new();
        io::stdin().read_line(&mut answer)?;
        match answer.trim().to_ascii_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err(declined.into()),
        }
    }
}
