//! `strongroom node`: the members of a cluster.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use strongroom_admin::socket::reply::{Invitation, RemovedNode};
use strongroom_admin::socket::request;

use crate::joining::credential::Credential;
use crate::joining::invitations;
use crate::operator::{Server, quoted};
use crate::output::Standard;
use crate::{BoxError, config, package};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Write an invitation that admits one new node within 24 hours
    Invite {
        #[command(flatten)]
        server: Server,
        /// The file to create; it contains hsm.seal, so protect it in the same way
        #[arg(long, value_name = "FILE")]
        output: PathBuf,
    },
    /// Remove another node permanently, or withdraw an invitation
    Remove {
        #[command(flatten)]
        server: Server,
        /// The node name, as shown by `strongroom status --all`
        name: String,
    },
    /// Revoke this node's join credential for the whole cluster
    RevokeCredential {
        /// The configuration file, with a [cluster.join] table
        #[arg(long, value_name = "FILE", default_value = package::default_config())]
        #[arg(required = package::default_config().is_none())]
        config: PathBuf,
    },
    /// Resume serving although the other nodes are gone; never use this after restoring an etcd
    /// snapshot
    Resume {
        #[command(flatten)]
        server: Server,
    },
    /// Serve calls that change nothing, although etcd and some nodes are lost
    ServeReadOnly {
        #[command(flatten)]
        server: Server,
        /// Accept that revocations known only to the missing nodes do not apply
        #[arg(long)]
        accept_risk: bool,
    },
}

const READ_ONLY_RISK: &str = "If a missing node or etcd has later changes than these nodes, or \
    still makes changes, disabled keys and revoked credentials keep working here.";

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.action {
        Action::Invite { server, output } => invite(server, output),
        Action::Remove { server, name } => remove(server, name),
        Action::RevokeCredential { config } => revoke_credential(config),
        Action::Resume { server } => resume(server),
        Action::ServeReadOnly {
            server,
            accept_risk: true,
        } => serve_read_only(server),
        Action::ServeReadOnly { .. } => Err(format!(
            "nothing was changed. {READ_ONLY_RISK} Make sure that the missing nodes are off, and \
             repeat the command with --accept-risk"
        )
        .into()),
    }
}

fn invite(server: &Server, output: &Path) -> Result<(), BoxError> {
    let shown = quoted(output);
    // First, so that no invitation stays open that nobody has.
    let created = (OpenOptions::new().write(true).create_new(true).mode(0o600)).open(output);
    let mut file = created.map_err(|error| format!("{shown}: {error}; name a new file"))?;
    let written = server
        .ask(request::InviteNode {})
        .and_then(|Invitation { document }| {
            let invitation = invitations::complete(&document, &server.data()?)?;
            writeln!(file, "{}", serde_json::to_string_pretty(&invitation)?)?;
            Ok(file.sync_all()?)
        });
    if let Err(error) = written {
        // The first error is the one to report.
        let _removed = std::fs::remove_file(output);
        return Err(error);
    }
    writeln!(
        Standard,
        "Wrote {shown}, which admits one node within 24 hours. Copy it to the new machine, and run there:\n\
         strongroom join {shown} --config FILE"
    )?;
    Ok(())
}

fn remove(server: &Server, name: &str) -> Result<(), BoxError> {
    let name = name.trim().to_owned();
    // Only for the advice below.
    let slots = server.slots().unwrap_or_default();
    let RemovedNode { is_drained } = server.ask(request::RemoveNode { name: name.clone() })?;
    writeln!(
        Standard,
        "Removed {name}; it no longer serves. Keep its audit/ folder until `strongroom status` \
         reports no gap.\n\
         If you do not trust its machine, revoke its access to etcd and any join credential, \
         replace every slot that it has opened, run `{}` and retire the old epoch.",
        server.command("domain rotate")
    )?;
    for slot in slots.iter().filter(|slot| slot.info.node == name) {
        let remove = server.command(&format!("slot remove {}", slot.info.name));
        writeln!(
            Standard,
            "Its TPM or token still unseals the cluster. Run: {remove}"
        )?;
    }
    if !is_drained {
        writeln!(
            Standard,
            "Warning: {name} did not confirm the delivery of its audit log, so trails may lack its latest events. \
             The other nodes now deliver what their copies hold, and `strongroom status` reports any gap."
        )?;
    }
    Ok(())
}

fn revoke_credential(path: &Path) -> Result<(), BoxError> {
    let table = config::read(path)?.cluster.and_then(|cluster| cluster.join);
    let table = table.ok_or(
        "the configuration has no [cluster.join] table, so this node accepts no join credential",
    )?;
    let credential = Credential::read(&table.credential_file)?.id();
    let question = request::RevokeJoinCredential { credential };
    Server::configured(path).ask(question)?;
    writeln!(
        Standard,
        "The join credential is revoked. Put a new one into {} on every node; none needs a restart.",
        quoted(&table.credential_file)
    )?;
    Ok(())
}

fn resume(server: &Server) -> Result<(), BoxError> {
    server.ask(request::ResumeNode {})?;
    writeln!(
        Standard,
        "This node is serving. Remove the nodes that are gone with `strongroom node remove`."
    )?;
    Ok(())
}

fn serve_read_only(server: &Server) -> Result<(), BoxError> {
    let outcome = server.ask(request::ServeReadOnly {})?;
    for (name, cause) in &outcome.refusing {
        writeln!(Standard, "Node {name} does not serve: {cause}")?;
    }
    if outcome.serving.is_empty() {
        return Err("no node serves; see `strongroom status --all`".into());
    }
    let serving = outcome.serving.join(", ");
    writeln!(Standard, "Serving read-only until etcd answers: {serving}")?;
    if !outcome.missing.is_empty() {
        writeln!(Standard, "Missing: {}", outcome.missing.join(", "))?;
    }
    writeln!(
        Standard,
        "{READ_ONLY_RISK} Repeat this command after restarting a node."
    )?;
    Ok(())
}
