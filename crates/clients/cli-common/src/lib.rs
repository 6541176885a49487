//! Input and output that `strongroom` and `cloudhsm-cli` share: arguments, prompts and printing.

#![expect(missing_docs, reason = "public only to this workspace")]

pub mod advice;
pub mod documents;
pub mod input;
pub mod output;
pub mod public_keys;
pub mod shell;
pub mod table;
pub mod terminal;

/// The error of a command, which is printed for the user.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
