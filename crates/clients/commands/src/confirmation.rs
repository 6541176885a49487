//! Asks an operator to confirm a step that cannot be undone.

use std::io::{self, IsTerminal, Write};
use std::sync::{Mutex, PoisonError};

use crate::BoxError;
use crate::table::printable;

/// The server that this command has last addressed.
static SERVER: Mutex<Option<String>> = Mutex::new(None);

/// Names the server in all later questions, because a shell can select another than its user expects.
pub fn name_server(name: &str) {
    *SERVER.lock().unwrap_or_else(PoisonError::into_inner) = Some(printable(name));
}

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
    pub fn require(&self) -> Result<(), BoxError> {
        let Self {
            warning,
            question,
            declined,
            action,
        } = *self;
        let warning = match &*SERVER.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(server) => format!("{warning} The server is {server}."),
            None => warning.to_owned(),
        };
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
