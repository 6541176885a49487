//! Fills an audit log, or prints the seconds of the first and of later searches in it as JSON.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a developers' tool"
)]

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use serde_json::json;
use strongroom_bench::Outcome;
use strongroom_bench::audit::{fill, search};
use strongroom_bench::request::Signer;
use strongroom_bench::stream::Endpoint;

/// Few enough for the rate limit of SearchEvents.
const WARM_SEARCHES: usize = 9;

#[derive(Parser)]
enum Arguments {
    /// Append Encrypts to the log of a stopped server
    Fill {
        folder: PathBuf,
        records: u64,
        /// Make the first one a denied call
        #[arg(long)]
        denial: bool,
    },
    /// Search for the denied call on the server at http://HOST:PORT
    Search { url: String },
}

fn main() -> ExitCode {
    let result = match Arguments::parse() {
        Arguments::Fill {
            folder,
            records,
            denial,
        } => fill(&folder, records, denial),
        Arguments::Search { url } => measure(&url),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("{reason}");
            ExitCode::FAILURE
        }
    }
}

fn measure(url: &str) -> Outcome<()> {
    let endpoint = Endpoint::read(url, None)?;
    let signer = Signer {
        host: endpoint.host.clone(),
        access_key_id: "test".to_owned(),
        secret_access_key: "test".to_owned(),
        region: "us-east-1".to_owned(),
    };
    let cold = search(&endpoint, &signer)?;
    let warm = (0..WARM_SEARCHES).map(|_| search(&endpoint, &signer));
    let mut warm = warm.collect::<Outcome<Vec<_>>>()?;
    warm.sort();
    let warm = warm.get(WARM_SEARCHES / 2).ok_or("nothing was run")?;
    let figures = json!({"cold": cold.as_secs_f64(), "warm": warm.as_secs_f64()});
    println!("{figures}");
    Ok(())
}
