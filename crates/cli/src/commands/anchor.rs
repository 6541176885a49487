//! `strongroom anchor show` and `accept`: how far the store is, and going on with one that was put back.

use std::io::{self, Write};

use strongroom_admin::socket::reply::WentBack;
use strongroom_admin::socket::{AnchorAnswer, PositionAnswer, request};
use strongroom_aws::time::{iso8601, typed};
use strongroom_backup::Origin;

use super::resume;
use super::unseal::hsms;
use crate::operator::Server;
use crate::output::Standard;
use crate::{BoxError, admin_env};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Compare the store with its rollback anchor
    Show {
        #[command(flatten)]
        server: Server,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Accept a store that does not match its anchor, such as a restored one
    ///
    /// Changes that the store lacks, such as those made after the backup, are lost.
    Accept {
        #[command(flatten)]
        server: Server,
        /// Accept the restored backup made at this time, as printed by `strongroom restore`
        #[arg(long, value_name = "TIME", conflicts_with_all = ["store", "reason"])]
        backup: Option<String>,
        /// The sequence number of the store, as printed by `strongroom anchor show`
        #[arg(long, value_name = "N", required_unless_present = "backup")]
        store: Option<u64>,
        /// The reason to record in the audit log
        #[arg(long, value_name = "TEXT", required_unless_present = "backup")]
        reason: Option<String>,
    },
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.action {
        Action::Show { server, json } => {
            let found = server.ask(request::ShowAnchor {})?;
            if *json {
                writeln!(Standard, "{}", serde_json::to_string_pretty(&found)?)?;
            } else {
                show(&found)?;
                advise(server, &found)?;
            }
        }
        Action::Accept {
            server,
            backup: Some(backup),
            ..
        } => go_back(server, backup)?,
        Action::Accept {
            server,
            store,
            reason,
            ..
        } => {
            server.ask(request::AcceptRollback {
                store: store.unwrap_or_default(),
                reason: reason.clone().unwrap_or_default(),
            })?;
            admin_env::remind();
            writeln!(
                Standard,
                "The store was accepted in its current state. The server is open."
            )?;
            resume::announce(server);
            hsms::report_sealed(server)?;
        }
    }
    Ok(())
}

fn go_back(server: &Server, backup: &str) -> Result<(), BoxError> {
    // For any other text, the server's error names the time of the backup.
    let backup = typed::time(backup).map_or_else(|_| backup.to_owned(), iso8601);
    let question = request::GoBack {
        backup: backup.clone(),
    };
    let WentBack { changes } = server.ask(question)?;
    admin_env::point_at(server);
    writeln!(Standard, "The server is open, as it was at {backup}.")?;
    if let Some(changes) = changes {
        writeln!(Standard, "Changes discarded since then: {changes}")?;
    }
    resume::announce(server);
    hsms::report_sealed(server)
}

fn show(found: &AnchorAnswer) -> io::Result<()> {
    writeln!(Standard, "{}", found.fit)?;
    for (name, position) in [("store ", &found.store), ("anchor", &found.anchor)] {
        writeln!(Standard, "{name}  {}", told(position.as_ref()))?;
    }
    Ok(())
}

/// Names the command that opens a server whose store does not fit.
fn advise(server: &Server, found: &AnchorAnswer) -> Result<(), BoxError> {
    if found.fit == "fits" {
        return Ok(());
    }
    let at = found.store.as_ref().map(|at| (at.epoch, at.sequence));
    let (epoch, sequence) = at.unwrap_or_default();
    // Whatever keeps it from being read is told when the command is run.
    let origin = Origin::read(&server.data()?).ok().flatten();
    let (what, which) = match origin.filter(|origin| origin.is_at(epoch, sequence)) {
        Some(origin) => {
            let made = origin.name();
            (format!("the backup of {made}"), format!("--backup {made}"))
        }
        None => (
            "the store in its current state".to_owned(),
            format!("--store {sequence} --reason TEXT"),
        ),
    };
    let option = server.option();
    writeln!(
        Standard,
        "To accept {what}: strongroom anchor accept {option} {which}"
    )?;
    Ok(())
}

fn told(position: Option<&PositionAnswer>) -> String {
    match position {
        Some(at) => format!(
            "epoch {}, sequence {}, hsm.seal version {}",
            at.epoch, at.sequence, at.seal
        ),
        None => "unavailable".to_owned(),
    }
}
