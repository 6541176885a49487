//! The service's side of the key process: starting it, talking to it, starting it again.

pub mod anchor;
mod client;
mod exit;
pub(crate) mod failures;
mod supervisor;
mod waiting;

pub use client::{Answer, CallError, Client};
pub use exit::{Exit, ExitWatch};
pub use supervisor::{
    Connections, KeyProcess, KeyProcesses, Launched, Program, StartError, Started,
};
pub(crate) use supervisor::{is_open, warn_without_secret_memory};
