//! `key replicate` and `user replicate`, between clusters that are clones of each other. The source
//! HSM encrypts the replica for the destination, so this process never sees its content.

use serde::Serialize;
use strongroom_hsm_api::application as api;

use super::answer::{Answer, Outcome, Refused};
use super::key::{Filter, Key};
use super::quorum::Approval;
use super::session::{Connected, Session};
use super::user::{Listed, Who};

/// The source and destination of a replication.
#[derive(clap::Args)]
pub(super) struct Clusters {
    /// The cluster to copy from
    #[arg(long, value_name = "CLUSTER_ID")]
    source_cluster_id: String,
    /// The cluster to copy to. Single commands log in to it with DESTINATION_CLOUDHSM_ROLE and
    /// DESTINATION_CLOUDHSM_PIN
    #[arg(long, value_name = "CLUSTER_ID")]
    destination_cluster_id: String,
}

#[derive(clap::Args)]
pub(super) struct OfKey {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    clusters: Clusters,
    #[command(flatten)]
    approval: Approval,
}

#[derive(clap::Args)]
pub(super) struct OfUser {
    #[command(flatten)]
    who: Who,
    #[command(flatten)]
    clusters: Clusters,
    #[command(flatten)]
    approval: Approval,
}

#[derive(Serialize)]
struct ReplicatedKey {
    key: Key,
    message: &'static str,
}

#[derive(Serialize)]
struct ReplicatedUser<'u> {
    user: Listed<'u>,
    message: &'static str,
}

impl Clusters {
    fn source<'s>(&self, session: &'s mut Session) -> Result<&'s mut Connected, Refused> {
        session.name(Some(self.source_cluster_id.clone()));
        session.logged_in()
    }

    fn destination<'s>(&self, session: &'s mut Session) -> Result<&'s mut Connected, Refused> {
        session.name(Some(self.destination_cluster_id.clone()));
        session.logged_in_at_destination()
    }
}

impl OfKey {
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        let source = self.clusters.source(session)?;
        let key = self.filter.one(source)?;
        self.approval.hand_over(source)?;
        let replica = source.call_as_owner(key, &api::ExportKeyReplica { key })?;
        let destination = self.clusters.destination(session)?;
        let taken = destination.call(&api::ImportKeyReplica {
            sealed: &replica.sealed,
        })?;
        Answer::of(&ReplicatedKey {
            key: Key::for_user(destination, &taken)?,
            message: "Successfully replicated key",
        })
    }
}

impl OfUser {
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        let source = self.clusters.source(session)?;
        let replica = source.call(&api::ExportUserReplica {
            role: self.who.role.into(),
            name: self.who.username.as_bytes(),
        })?;
        let destination = self.clusters.destination(session)?;
        self.approval.hand_over(destination)?;
        let taken = destination.call(&api::ImportUserReplica {
            sealed: &replica.sealed,
        })?;
        Answer::of(&ReplicatedUser {
            user: Listed::from(&taken),
            message: "Successfully replicated user",
        })
    }
}
