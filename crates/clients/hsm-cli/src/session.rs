//! The configured clusters of a single command or a shell, each connected on first use.

use strongroom_hsm_client::{Cluster, Configuration, PATH_VARIABLE};
use strongroom_key_protocol::error::ErrorCode;

use super::connection::{Connection, mfa_required};
use super::credentials::Credentials;
use super::response::CommandError;

/// The state that commands share. Each command selects one cluster at a time.
pub(super) struct Session {
    entries: Vec<ClusterEntry>,
    /// The cluster of commands that name none.
    default: Option<String>,
    /// The cluster that the current command names.
    selected: Option<String>,
    /// Credentials from the environment, for the first command that needs a login.
    credentials: Option<Credentials>,
}

/// A configured cluster, and the connection to it once there is one.
struct ClusterEntry {
    cluster: Cluster,
    connection: Option<Connection>,
}

impl Session {
    /// Reads the configuration. `default` is the cluster of commands that name none.
    pub(super) fn open(default: Option<String>) -> Result<Self, CommandError> {
        let mut session = Self::without_credentials(default)?;
        session.credentials = Credentials::from_environment()?;
        Ok(session)
    }

    /// Like [`Session::open`], for commands that never log in from the environment.
    pub(super) fn without_credentials(default: Option<String>) -> Result<Self, CommandError> {
        let configuration = Configuration::read(&Configuration::default_path()).map_err(|error| {
            CommandError::new(format!(
                "The configuration cannot be used: {error}. {PATH_VARIABLE} names the file; configure add-cluster and `strongroom dev` write one"
            ))
        })?;
        let entries = configuration
            .clusters
            .into_iter()
            .map(|cluster| ClusterEntry {
                cluster,
                connection: None,
            });
        Ok(Self {
            entries: entries.collect(),
            default,
            selected: None,
            credentials: None,
        })
    }

    /// Selects the cluster for the current command, or the default if `None`.
    pub(super) fn select(&mut self, cluster: Option<String>) {
        self.selected = cluster;
    }

    /// Returns the ID of the selected cluster, or its name if it has no ID.
    pub(super) fn cluster_id(&self) -> Result<&str, CommandError> {
        let entry = self.entries.get(self.find()?);
        let cluster = entry.map(|entry| &entry.cluster);
        let id = cluster.map(|cluster| cluster.id.as_ref().unwrap_or(&cluster.name));
        id.map(String::as_str)
            .ok_or_else(|| CommandError::new("No cluster is configured"))
    }

    /// Returns the shell's prompt. With several clusters, it shows the user of the default cluster.
    pub(super) fn prompt(&self) -> String {
        let default = self.default.as_ref().filter(|_| self.entries.len() > 1);
        let entry = default.and_then(|default| self.entries.iter().find(|entry| entry.is(default)));
        let user = entry.and_then(|entry| entry.connection.as_ref()?.user.as_ref());
        match (default, user) {
            (Some(cluster), Some(user)) => format!("{}@{cluster} > ", user.name),
            _ => "aws-cloudhsm > ".to_owned(),
        }
    }

    /// Returns the connection to the selected cluster, without requiring a login.
    pub(super) fn cluster(&mut self) -> Result<&mut Connection, CommandError> {
        let index = self.find()?;
        let entry = self.entries.get_mut(index);
        let entry = entry.ok_or_else(|| CommandError::new("No cluster is configured"))?;
        match &mut entry.connection {
            Some(connection) => Ok(connection),
            empty => Ok(empty.insert(Connection::open(&entry.cluster)?)),
        }
    }

    /// Returns the connection to the selected cluster, after logging in with the environment's
    /// credentials if necessary.
    pub(super) fn logged_in(&mut self) -> Result<&mut Connection, CommandError> {
        let is_needed = self.cluster()?.user.is_none();
        let credentials = self.credentials.take_if(|_| is_needed);
        let connection = self.cluster()?;
        if let Some(credentials) = credentials {
            connection.log_in(&credentials, mfa_required)?;
        }
        match connection.user {
            Some(_) => Ok(connection),
            None => Err(ErrorCode::UserNotLoggedIn.into()),
        }
    }

    /// Like [`Session::logged_in`], for commands that admins cannot run.
    pub(super) fn crypto_user(&mut self) -> Result<&mut Connection, CommandError> {
        let connection = self.logged_in()?;
        match connection.is_admin() {
            true => Err(connection.explain_general(ErrorCode::UserTypeInvalid.into())),
            false => Ok(connection),
        }
    }

    /// Like [`Session::logged_in`], for the destination of a replication.
    pub(super) fn logged_in_at_destination(&mut self) -> Result<&mut Connection, CommandError> {
        if self.cluster()?.user.is_none() {
            self.credentials = Credentials::for_destination()?;
            if self.credentials.is_none() {
                return Err(CommandError::new(
                    "Log in to the destination cluster too: use login in the shell, or set DESTINATION_CLOUDHSM_ROLE and DESTINATION_CLOUDHSM_PIN",
                ));
            }
        }
        self.logged_in()
    }

    /// Discards the environment's credentials, after an explicit `login` or `logout`.
    pub(super) fn discard_credentials(&mut self) {
        self.credentials = None;
    }

    fn find(&self) -> Result<usize, CommandError> {
        let selected = self.selected.as_ref().or(self.default.as_ref());
        match (selected, self.entries.len()) {
            (_, 0) => Err(CommandError::new(
                "No cluster is configured: use configure add-cluster",
            )),
            (None, 1) => Ok(0),
            (None, _) => Err(CommandError::new(format!(
                "Several clusters are configured: use --cluster-id to select one of {}",
                self.names()
            ))),
            (Some(wanted), _) => {
                let found = self.entries.iter().position(|entry| entry.is(wanted));
                found.ok_or_else(|| {
                    CommandError::new(format!(
                        "The cluster {wanted} is not configured; the configured clusters are: {}",
                        self.names()
                    ))
                })
            }
        }
    }

    fn names(&self) -> String {
        let names = self.entries.iter().map(|entry| entry.cluster.name.as_str());
        names.collect::<Vec<_>>().join(", ")
    }
}

impl ClusterEntry {
    /// Returns whether the cluster has this ID or name.
    fn is(&self, wanted: &str) -> bool {
        self.cluster.name == wanted || self.cluster.id.as_deref() == Some(wanted)
    }
}
