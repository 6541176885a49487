//! `strongroom seal`: has a running server forget its keys until a person unseals it.

use std::io::Write;

use strongroom_admin::socket::reply::SealedAll;
use strongroom_admin::socket::request;
use strongroom_core::nodes::files::NODE_FILE;
use strongroom_core::unsealed::standbys;

use crate::BoxError;
use crate::operator::Server;
use crate::output::{self, Standard};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    server: Server,
    /// Seal every reachable node of the cluster, and stop its serving standbys
    #[arg(long)]
    all: bool,
    /// Every seal holds. The option is accepted so that no emergency script fails on it.
    #[arg(long = "hold", hide = true)]
    _hold: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let server = &arguments.server;
    warn_of_standbys(arguments);
    if arguments.all {
        return seal_all(server);
    }
    server.ask(request::SealAndHold {})?;
    let next = server.command("unseal");
    writeln!(Standard, "The server is sealed. Unseal it with `{next}`.")?;
    Ok(())
}

/// A load balancer sends all clients to a serving standby as soon as this site is sealed.
fn warn_of_standbys(arguments: &Arguments) {
    let Ok(data) = arguments.server.data() else {
        return;
    };
    let effect = match arguments.all || !data.join(NODE_FILE).exists() {
        true => {
            "may go on decrypting: only the live main site tells it to stop, and cannot confirm that it has; check with 'strongroom status' there"
        }
        false => {
            "goes on decrypting, even if you seal each node; to stop it, run 'strongroom seal --all' on an unsealed node, or 'strongroom seal' there"
        }
    };
    let listed = standbys::listed_in(&data).unwrap_or_default();
    for standby in listed.iter().filter(|standby| standby.until.is_none()) {
        output::note(&format!(
            "strongroom: warning: the standby {} {effect}",
            standby.name
        ));
    }
}

fn seal_all(server: &Server) -> Result<(), BoxError> {
    let SealedAll { unreached } = server.ask(request::SealAndHoldAll {})?;
    if !unreached.is_empty() {
        return Err(format!(
            "all reachable nodes are sealed, but these may still be serving or unseal \
             themselves: {}; run 'strongroom seal' on each",
            unreached.join(", ")
        )
        .into());
    }
    writeln!(
        Standard,
        "All nodes are sealed. Unseal each with `strongroom unseal`."
    )?;
    Ok(())
}
