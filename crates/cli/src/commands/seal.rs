//! `strongroom seal`: has a running server forget its keys.

use std::io::Write;

use strongroom_server::operators::admin::{Answer, Question};

use crate::Failed;
use crate::operator::{Server, unexpected};
use crate::output::Standard;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    server: Server,
    /// Seal every reachable node of the cluster
    #[arg(long)]
    all: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    let server = &arguments.server;
    if arguments.all {
        return seal_all(server);
    }
    let Answer::Done = server.ask(&Question::Seal)? else {
        return Err(unexpected());
    };
    let next = server.command("unseal");
    writeln!(Standard, "The server is sealed. Unseal it with `{next}`.")?;
    Ok(())
}

fn seal_all(server: &Server) -> Result<(), Failed> {
    let Answer::SealedAll { unreached } = server.ask(&Question::SealAll)? else {
        return Err(unexpected());
    };
    if !unreached.is_empty() {
        let unreached = unreached.join(", ");
        return Err(format!(
            "all reachable nodes are sealed, but these did not respond and may still be serving: \
             {unreached}; run `strongroom seal` on each"
        )
        .into());
    }
    writeln!(
        Standard,
        "All nodes are sealed. Unseal each with `strongroom unseal`."
    )?;
    Ok(())
}
