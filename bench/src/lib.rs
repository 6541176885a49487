//! What the programs of the benchmark are made of. Measures other processes over loopback, and never runs inside the server.
#![allow(
    clippy::disallowed_methods,
    reason = "a developers' tool that measures time itself, outside the Env door"
)]

pub mod audit;
pub mod drive;
pub mod histogram;
pub mod lists;
pub mod micro;
pub mod operation;
pub mod process;
pub mod reply;
pub mod report;
pub mod request;
pub mod set_up;
pub mod stream;
pub mod tally;

/// Why a run could not be made, in one line.
pub type Outcome<T> = Result<T, String>;

/// `error` with what was being done.
pub fn fault<E: std::fmt::Display>(what: impl std::fmt::Display) -> impl FnOnce(E) -> String {
    move |error| format!("{what}: {error}")
}
