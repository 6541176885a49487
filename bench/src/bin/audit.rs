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
}

fn main() -> ExitCode {
    let Arguments { folder, records } = Arguments::parse();
    match fill(&folder, records) {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("{reason}");
            ExitCode::FAILURE
        }
    }
}
