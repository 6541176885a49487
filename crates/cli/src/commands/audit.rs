//! `strongroom audit`: reads the audit log, offline, without the store and without secrets. Only
//! `prune` and `accept-gaps` need the server, and `list` can use its API.

mod accept_gaps;
mod checkpoint;
mod copies;
pub(super) mod evicted;
mod exported;
pub(super) mod keys;
mod list;
pub(super) mod listing;
mod local_search;
mod prune;
pub(super) mod segments;
pub(super) mod source;
mod verify;

use std::process::ExitCode;

use crate::operator::Server;
use crate::output;

/// The exit code of a log that has a fault.
const FAULT: u8 = 1;
/// The exit code when it cannot be said whether it has one.
const NOT_READABLE: u8 = 2;

/// The result of a verification.
enum Verdict {
    Intact,
    Fault,
}

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Print the audit records, one per line
    ///
    /// A record must match all filters. On the server, the command reads the whole log, oldest record
    /// first. Elsewhere, or with --endpoint-url, it searches the last 90 days of your account in one
    /// Region, newest first, which needs cloudtrail:LookupEvents.
    List(Box<list::Arguments>),
    /// Verify the hash chain and signatures of the log
    ///
    /// The exit status is 0 if the log is intact, 1 if it has a fault or a gap, and 2 if it is
    /// unreadable or nothing in it is signed. A node also verifies its copies of other logs.
    Verify(verify::Arguments),
    /// Print the last signed checkpoint, to store off the server for `verify --checkpoint`
    Checkpoint {
        #[command(flatten)]
        server: Server,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the public keys that verify checkpoints, in PEM, to store off the server
    Key {
        #[command(flatten)]
        server: Server,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove old records, and sign a statement of what was removed
    ///
    /// The server must be unsealed. It removes whole segments, and keeps records
    /// that are not yet delivered. In a cluster, it prunes the logs of this node and of former nodes.
    Prune(prune::Arguments),
    /// Stop reporting the records that were lost with a segment or a former node, and record that
    ///
    /// The server must be unsealed, unless it is a standby. The gap of a former node is accepted for
    /// all nodes.
    AcceptGaps {
        /// Stop waiting for the last uses of this serving standby instead. Stop it for good first
        #[arg(long, value_name = "NAME")]
        standby: Option<String>,
        /// Also give up, for good, the moved segments that no backup target has. Mount every present
        /// and former target first
        #[arg(long, conflicts_with = "standby")]
        lost_segments: bool,
        #[command(flatten)]
        server: Server,
    },
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let result = match &arguments.action {
        Action::List(arguments) => list::run(arguments),
        Action::Checkpoint { server, json } => checkpoint::run(server, *json),
        Action::Key { server, json } => keys::run(server, *json),
        Action::AcceptGaps {
            standby,
            lost_segments,
            server,
        } => accept_gaps::run(server, standby.clone(), *lost_segments),
        Action::Prune(arguments) => prune::run(arguments),
        Action::Verify(arguments) => return verified(verify::run(arguments)),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => output::exit_code(&*error, ExitCode::FAILURE),
    }
}

fn verified(result: Result<Verdict, crate::BoxError>) -> ExitCode {
    match result {
        Ok(Verdict::Intact) => ExitCode::SUCCESS,
        Ok(Verdict::Fault) => ExitCode::from(FAULT),
        Err(error) => output::exit_code(&*error, ExitCode::from(NOT_READABLE)),
    }
}
