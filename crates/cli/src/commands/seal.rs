//! `strongroom seal`: has a running server forget its keys.

use std::io::Write;

use strongroom_admin::socket::{Answer, Question};
use strongroom_core::kms::standbys;

use crate::Failed;
use crate::operator::{Server, unexpected};
use crate::output::{self, Standard};

const HELD: &str = "sealed, and auto-unseal is blocked";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    server: Server,
    /// Seal every reachable node of the cluster
    #[arg(long)]
    all: bool,
    /// Block auto-unseal, also after a restart, until `strongroom unseal` succeeds
    #[arg(long)]
    hold: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    let server = &arguments.server;
    // A load balancer sends all clients there as soon as this site is sealed.
    let listed = server
        .data()
        .ok()
        .and_then(|data| standbys::listed_in(&data).ok());
    for standby in listed
        .iter()
        .flatten()
        .filter(|standby| standby.until.is_none())
    {
        output::note(&format!(
            "strongroom: warning: the standby {} goes on decrypting; to stop that, seal it too",
            standby.name
        ));
    }
    if arguments.all {
        return seal_all(arguments);
    }
    let (question, state) = match arguments.hold {
        true => (Question::SealAndHold, HELD),
        false => (Question::Seal, "sealed"),
    };
    let Answer::Done = ask(arguments, &question)? else {
        return Err(unexpected());
    };
    let next = server.command("unseal");
    writeln!(Standard, "The server is {state}. Unseal it with `{next}`.")?;
    Ok(())
}

fn seal_all(arguments: &Arguments) -> Result<(), Failed> {
    let (question, state) = match arguments.hold {
        true => (Question::SealAndHoldAll, HELD),
        false => (Question::SealAll, "sealed"),
    };
    let Answer::SealedAll { unreached } = ask(arguments, &question)? else {
        return Err(unexpected());
    };
    if !unreached.is_empty() {
        let unreached = unreached.join(", ");
        if arguments.hold {
            return Err(format!(
                "all reachable nodes are sealed, but these may still be serving or unseal \
                 themselves: {unreached}; run `strongroom seal --hold` on each"
            )
            .into());
        }
        return Err(format!(
            "all reachable nodes are sealed, but these did not respond and may still be serving: \
             {unreached}; run `strongroom seal` on each"
        )
        .into());
    }
    writeln!(
        Standard,
        "All nodes are {state}. Unseal each with `strongroom unseal`."
    )?;
    Ok(())
}

/// Explains the refusal of a server that does not know `--hold`.
fn ask(arguments: &Arguments, question: &Question) -> Result<Answer, Failed> {
    let server = &arguments.server;
    server.ask(question).map_err(|error| {
        if !arguments.hold || !error.to_string().starts_with("invalid admin request") {
            return error;
        }
        let seal = server.command(if arguments.all { "seal --all" } else { "seal" });
        format!(
            "not sealed: the running server is too old for --hold; run `{seal}` to seal without \
             blocking auto-unseal, or restart the server with this version first"
        )
        .into()
    })
}
