//! `key replicate` and `user replicate`, between clusters that are clones of each other. The source
//! HSM encrypts the replica for the destination, so this process never sees its content.

use serde::Serialize;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::error::ErrorCode;

use super::approvals::Approval;
use super::arguments::{Filter, UserArguments};
use super::connection::Connection;
use super::key_info::Key;
use super::response::{CommandError, CommandResult, Response};
use super::session::Session;
use super::user_info::UserInfo;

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
pub(super) struct ReplicateKey {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    clusters: Clusters,
    #[command(flatten)]
    approval: Approval,
}

#[derive(clap::Args)]
pub(super) struct ReplicateUser {
    #[command(flatten)]
    target: UserArguments,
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
    user: UserInfo<'u>,
    message: &'static str,
}

impl Clusters {
    fn source<'s>(&self, session: &'s mut Session) -> Result<&'s mut Connection, CommandError> {
        session.select(Some(self.source_cluster_id.clone()));
        session.logged_in()
    }

    fn destination<'s>(
        &self,
        session: &'s mut Session,
    ) -> Result<&'s mut Connection, CommandError> {
        session.select(Some(self.destination_cluster_id.clone()));
        session.logged_in_at_destination()
    }
}

impl ReplicateKey {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let key = self.filter.find_handle(self.clusters.source(session)?)?;
        let replica = if self.approval.is_given() {
            self.check_destination(session, key)?;
            // The option may be a name from this client's configuration, which approvers do not know.
            let cluster_id = self.clusters.destination(session)?.greeting.label.clone();
            let destination = cluster_id.as_bytes();
            let export = api::ExportKeyReplicaTo { key, destination };
            self.approval
                .call_as_owner(self.clusters.source(session)?, key, &export)?
        } else {
            let export = api::ExportKeyReplica { key };
            self.approval
                .call_as_owner(self.clusters.source(session)?, key, &export)?
        };
        let destination = self.clusters.destination(session)?;
        let imported = destination.call(&api::ImportKeyReplica {
            sealed: &replica.sealed,
        })?;
        Response::success(&ReplicatedKey {
            key: Key::for_user(destination, &imported)?,
            message: "Successfully replicated key",
        })
    }

    /// Finds the usual reasons for a refused import before the export uses up its approval.
    fn check_destination(&self, session: &mut Session, key: u64) -> Result<(), CommandError> {
        let source = self.clusters.source(session)?;
        let serial = source.greeting.serial.clone();
        // Admins cannot see the users of a key.
        let access = source.hsm.call(&api::GetAccess { key }).ok();
        let destination = self.clusters.destination(session)?;
        let users = destination.list_users()?;
        let exists = |name: &String| {
            let mut users = users.iter();
            users.any(|user| user.role == api::Role::CryptoUser && user.name == *name)
        };
        let lacks_user = |access: api::Access| {
            !exists(&access.owner) || !access.shared_with.0.iter().all(exists)
        };
        let code = if destination.greeting.serial != serial {
            ErrorCode::DataInvalid
        } else if destination
            .hsm
            .call(&api::GetObject { object: key })
            .is_ok()
        {
            ErrorCode::ActionProhibited
        } else if access.is_some_and(lacks_user) {
            ErrorCode::ArgumentsBad
        } else {
            return Ok(());
        };
        Err(destination.explain_for_owner::<api::ImportKeyReplica<'_>>(None, code.into()))
    }
}

impl ReplicateUser {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let source = self.clusters.source(session)?;
        let replica = source.call(&api::ExportUserReplica {
            role: self.target.role.into(),
            name: self.target.username.as_bytes(),
        })?;
        let destination = self.clusters.destination(session)?;
        let imported = self.approval.call(
            destination,
            &api::ImportUserReplica {
                sealed: &replica.sealed,
            },
        )?;
        Response::success(&ReplicatedUser {
            user: UserInfo::from(&imported),
            message: "Successfully replicated user",
        })
    }
}
