//! Fills an audit log.
#![allow(clippy::print_stderr, reason = "a developers' tool")]

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use strongroom_bench::audit::fill;

/// Append Encrypts to the log of a stopped server
#[derive(Parser)]
struct Arguments {
    folder: PathBuf,
    records: u64,
    /// Spread them over this many past days and many keys
    #[arg(long)]
    days: Option<u64>,
}

fn main() -> ExitCode {
    let Arguments {
        folder,
        records,
        days,
    } = Arguments::parse();
    match fill(&folder, records, days) {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("{reason}");
            ExitCode::FAILURE
        }
    }
}
