//! Starts, calls and restarts the key process on behalf of the service.

pub mod anchor;
pub mod client;
mod exit;
pub mod failures;
pub mod secret_memory;
mod supervisor;
pub mod waiting;

pub use client::{Answer, CallError, Client};
pub use exit::{Exit, ExitWatch};
pub use supervisor::{
    Connections, KeyProcess, KeyProcesses, Launched, Program, StartError, Started,
};
pub use supervisor::{is_open, warn_without_secret_memory};
