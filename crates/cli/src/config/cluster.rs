//! The table `[cluster]` of a configuration, and the connection to etcd that it describes.

pub(crate) mod identity;
mod join_table;

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use strongroom_base::Env;
use strongroom_core::domain::staged_seals;
use strongroom_core::nodes::files::NodeFile;
use strongroom_store::Engine;
use strongroom_store::replica::transfer;
use strongroom_store_etcd::{Etcd, Location, Options};

use crate::config::paths::place_file;
use crate::input::fields;
use crate::{BoxError, output};
use identity::{check_address, check_name};
pub(crate) use join_table::JoinTable;

const LEASE_SECONDS: RangeInclusive<u64> = 2..=300;
const LEASE_SECONDS_DEFAULT: u64 = 5;
/// The smallest quota in which a store has room.
const QUOTA_BYTES_MIN: u64 = 1024 * 1024;

/// The table as written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Configured {
    /// The node's name for operators.
    #[serde(default, deserialize_with = "fields::optional")]
    name: Option<String>,
    /// Where the node link listens.
    #[serde(deserialize_with = "fields::listen")]
    pub(crate) listen: SocketAddr,
    /// Where other nodes reach the link; `listen` without it.
    #[serde(default, deserialize_with = "fields::optional")]
    advertise: Option<String>,
    /// The node's availability zone.
    #[serde(default, deserialize_with = "fields::optional")]
    zone: Option<String>,
    /// How long the node serves without a confirmation.
    lease_seconds: Option<u64>,
    /// Whether the other nodes can confirm in place of etcd.
    pub(crate) serve_without_etcd: Option<bool>,
    /// Whether the node exchanges copies of audit logs with the others.
    pub(crate) copy_audit_log: Option<bool>,
    #[serde(default)]
    etcd: EtcdAccess,
    /// How nodes join without an operator.
    pub(crate) join: Option<JoinTable>,
}

/// The table `[cluster.etcd]`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct EtcdAccess {
    ca: Option<PathBuf>,
    certificate: Option<PathBuf>,
    key: Option<PathBuf>,
    quota_bytes: Option<u64>,
    /// Replaces the members that the data folder has recorded.
    #[serde(default, deserialize_with = "fields::optional")]
    endpoints: Option<String>,
}

/// A prefix in etcd that is to receive a store.
pub(crate) struct Destination {
    location: Location,
    pub(crate) etcd: Etcd,
}

impl Configured {
    /// Checks the values, and resolves paths relative to `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        for (setting, name) in [
            ("[cluster] name", &self.name),
            ("[cluster] zone", &self.zone),
        ] {
            name.as_deref()
                .map_or(Ok(()), |it| check_name(setting, it))?;
        }
        self.advertise.as_deref().map_or(Ok(()), check_address)?;
        if let Some(join) = &mut self.join {
            join.place(folder)?;
        }
        if !LEASE_SECONDS.contains(&self.lease().as_secs()) {
            let (min, max) = LEASE_SECONDS.into_inner();
            return Err(format!("[cluster] lease_seconds must be {min} to {max}").into());
        }
        let etcd = &mut self.etcd;
        if etcd.quota_bytes.is_some_and(|it| it < QUOTA_BYTES_MIN) {
            return Err(format!(
                "[cluster.etcd] quota_bytes must be at least {QUOTA_BYTES_MIN}; enter etcd's --quota-backend-bytes"
            )
            .into());
        }
        for (setting, path) in [
            ("[cluster.etcd] ca", &mut etcd.ca),
            ("[cluster.etcd] certificate", &mut etcd.certificate),
            ("[cluster.etcd] key", &mut etcd.key),
        ] {
            if let Some(path) = path {
                place_file(folder, setting, path)?;
            }
        }
        Ok(())
    }

    /// Returns whether the configuration replaces the members that the data folder has recorded.
    pub(crate) fn has_endpoints(&self) -> bool {
        self.etcd.endpoints.is_some()
    }

    pub(crate) fn lease(&self) -> Duration {
        Duration::from_secs(self.lease_seconds.unwrap_or(LEASE_SECONDS_DEFAULT))
    }

    /// Returns the client of the store that `file` names, with the members that the data folder
    /// `data` remembers.
    pub(crate) fn connect_to(&self, file: &NodeFile, data: &Path) -> Result<Etcd, BoxError> {
        let recorded: Location = file.store.parse().map_err(|error| format!("{error}"))?;
        let (Some(endpoints), Some((_, prefix))) =
            (&self.etcd.endpoints, file.store.rsplit_once('/'))
        else {
            return self.connect(&recorded, Some(data));
        };
        let location = format!("etcd://{endpoints}/{prefix}").parse::<Location>();
        let location = location.map_err(|error| format!("[cluster.etcd] endpoints: {error}"))?;
        self.connect(&location, Some(data))
    }

    fn connect(&self, location: &Location, data: Option<&Path>) -> Result<Etcd, BoxError> {
        let options = Options {
            ca: self.etcd.ca.clone(),
            certificate: self.etcd.certificate.clone(),
            key: self.etcd.key.clone(),
            quota_bytes: self.etcd.quota_bytes,
            lease: self.lease(),
            folder: data.map(Path::to_owned),
            has_endpoints: self.has_endpoints(),
        };
        Ok(Etcd::new(location, &options)?)
    }
}

impl Destination {
    /// Connects to `location`, with the credentials in `cluster`.
    pub(crate) fn connect(
        cluster: Option<&Configured>,
        location: &Location,
    ) -> Result<Self, BoxError> {
        Ok(Self {
            etcd: required(cluster)?.connect(location, None)?,
            location: location.clone(),
        })
    }

    /// Checks that `location` is an unused prefix in a suitable etcd, and prints any warnings.
    pub(crate) async fn check(
        cluster: Option<&Configured>,
        location: &Location,
    ) -> Result<(), BoxError> {
        let Self { etcd, .. } = Self::connect(cluster, location)?;
        for warning in etcd.check().await? {
            output::note(&format!("strongroom: warning: {warning}"));
        }
        Ok(transfer::check_unused(&etcd).await?)
    }

    /// Copies all rows of `copy`. Returns the file of the first node, and the number of rows.
    pub(crate) async fn upload(
        &self,
        env: &Env,
        copy: &dyn Engine,
    ) -> Result<(NodeFile, u64), BoxError> {
        let file = NodeFile::first(env, self.location.to_string());
        let rows = transfer::upload(copy, &self.etcd, &file.history).await?;
        Ok((file, rows))
    }
}

/// Returns the table, which every node must have.
pub(crate) fn required(cluster: Option<&Configured>) -> Result<&Configured, BoxError> {
    cluster.ok_or_else(|| {
        "a cluster node needs a [cluster] table in its configuration; add one with at least \
         `name` and `listen`"
            .into()
    })
}

/// Fails if the records in the data folder `data` may need a newer seal than its `hsm.seal`.
pub(crate) fn check_seal(data: &Path) -> Result<(), BoxError> {
    match staged_seals(data)?.first() {
        None => Ok(()),
        Some(staged) => Err(format!(
            "a domain key change is unfinished; start and unseal this node; if it is serving and \
             {} remains, the change failed and you can delete the file",
            staged.display()
        )
        .into()),
    }
}
