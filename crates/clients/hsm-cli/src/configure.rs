//! `configure`: adds, replaces and removes clusters in the client configuration, which the PKCS#11
//! library also reads. The rest of the file is preserved.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf, absolute};

use serde::{Deserialize, Serialize};
use strongroom_base::durable::{folder_of, refuse_link};
use strongroom_base::saved;
use strongroom_hsm_client::{Cluster, Configuration, Endpoint};

use super::files;
use super::response::{CommandError, CommandResult, Response};
use crate::output;

mod reservations;
#[cfg(test)]
mod tests;

const FILE_BYTES_MAX: u64 = 256 << 10;

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    action: Action,
    /// The configuration file; defaults to $STRONGROOM_PKCS11, or else /etc/strongroom/pkcs11.toml
    #[arg(long, global = true, value_name = "FILE")]
    config: Option<PathBuf>,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Add a cluster
    AddCluster(AddCluster),
    /// Remove a cluster
    RemoveCluster {
        /// The ID or name of the cluster
        #[arg(long)]
        cluster_id: String,
    },
}

/// The arguments of `add-cluster`.
#[derive(Clone, Default, clap::Args)]
struct AddCluster {
    /// The cluster ID (cluster-…), which selects the cluster on a server. Any other text is only a
    /// name
    #[arg(long)]
    cluster_id: String,
    /// A name to use instead of the ID
    #[arg(long)]
    name: Option<String>,
    /// The PKCS#11 token label, such as hsm1; defaults to the cluster's own
    #[arg(long)]
    label: Option<String>,
    /// The PKCS#11 slot ID; defaults to the cluster's former one, or else one that no cluster had
    #[arg(long, value_name = "NUMBER")]
    slot: Option<u32>,
    /// The ID or name of a cluster to remove, whose slot, label and name this one takes
    #[arg(long, value_name = "CLUSTER", conflicts_with = "slot")]
    replace: Option<String>,
    /// The address of an HSM: HOST, HOST:PORT, a socket, or a folder of sockets. May be repeated
    #[arg(long, short = 'a', required = true, value_name = "ADDRESS")]
    address: Vec<String>,
    /// The certificate of the CA that signed the cluster certificate
    #[arg(long, value_name = "FILE")]
    hsm_ca_cert: Option<PathBuf>,
    /// The client certificate, if the cluster requires one (see cluster mtls)
    #[arg(long, value_name = "FILE", requires = "client_key_hsm_tls_file")]
    client_cert_hsm_tls_file: Option<PathBuf>,
    /// The private key of the client certificate
    #[arg(long, value_name = "FILE", requires = "client_cert_hsm_tls_file")]
    client_key_hsm_tls_file: Option<PathBuf>,
    /// Create and use keys only while at least two HSMs of the cluster are reachable
    #[arg(long)]
    enable_key_availability_check: bool,
}

/// The response to the removal of the cluster in slot 0.
#[derive(Serialize)]
struct FirstSlotRemoved {
    message: &'static str,
    warning: &'static str,
}

impl Arguments {
    pub(super) fn run(&self) -> CommandResult {
        let default = Configuration::default_path();
        let path = self.config.as_deref().unwrap_or(&default);
        let text = read(path)?;
        let existing = entries(path, &text)?;
        match &self.action {
            Action::AddCluster(added) => {
                if let Some(replaced) = &added.replace {
                    replace(path, &added.in_place_of(replaced, path, &text, &existing)?)?;
                    return Response::message("Cluster replaced successfully");
                }
                replace(path, &added.appended(path, &text, &existing)?)?;
                Response::message("Cluster added successfully")
            }
            Action::RemoveCluster { cluster_id } => {
                let (index, removed) = find(&existing, cluster_id)?;
                let mut text = replace_table(&text, &existing, index, None);
                let mut expected = slots(&existing);
                let (slot, name) = expected.remove(index);
                if expected.is_empty() {
                    // The next cluster needs slot 0, because programs take the first slot.
                    text = reservations::release_all(&text);
                } else {
                    text =
                        reservations::reserve(&text, slot, removed.id.as_deref().unwrap_or(name));
                }
                check_slots(path, &text, &expected)?;
                replace(path, &text)?;
                let message = "Cluster removed successfully";
                if slot != 0 || expected.is_empty() {
                    return Response::message(message);
                }
                Response::success(&FirstSlotRemoved {
                    message,
                    warning: "Slot 0 is now unused, so programs that take the first slot fail, such as pkcs11-tool and Java's SunPKCS11. To move another cluster there, remove it and add it again with --slot 0",
                })
            }
        }
    }
}

/// A cluster that `setup` has created.
pub(super) struct NewCluster<'c> {
    pub(super) id: &'c str,
    /// Its name and token label.
    pub(super) name: &'c str,
    pub(super) addresses: &'c [String],
    pub(super) ca: &'c Path,
}

impl NewCluster<'_> {
    /// Adds this cluster to the file at `path`.
    pub(super) fn save_in(&self, path: &Path) -> Result<(), CommandError> {
        let _lock = lock_folder(path)?;
        let text = self.added_to(path)?;
        match path.exists() {
            true => replace(path, &text),
            false => files::write_public(path, text.as_bytes()),
        }
    }

    /// Fails if [`NewCluster::save_in`] would, and leaves the file's text as it is.
    pub(super) fn check_fits(&self, path: &Path) -> Result<(), CommandError> {
        let _lock = lock_folder(path)?;
        self.added_to(path)?;
        match path.exists() {
            // Only an attempt shows that a file is immutable, mounted or in a sticky folder.
            true => replace(path, &read(path)?),
            false => refuse_link(path).map_err(|error| files::io_error(path, &error)),
        }
    }

    /// Returns the text of the file at `path` with this cluster, which it may have already.
    pub(super) fn added_to(&self, path: &Path) -> Result<String, CommandError> {
        let text = read(path)?;
        let existing = entries(path, &text)?;
        if existing.iter().any(|entry| entry.is(self.id)) {
            return Ok(text);
        }
        let added = AddCluster {
            cluster_id: self.id.to_owned(),
            name: Some(self.name.to_owned()),
            label: Some(self.name.to_owned()),
            address: self.addresses.to_vec(),
            hsm_ca_cert: Some(self.ca.to_owned()),
            ..AddCluster::default()
        };
        added.appended(path, &text, &existing)
    }
}

/// The setups of two clusters can run at once. The file itself is replaced, so its folder carries
/// the lock.
fn lock_folder(path: &Path) -> Result<fs::File, CommandError> {
    let folder = folder_of(path);
    let locked = fs::File::open(folder).and_then(|file| file.lock().map(|()| file));
    locked.map_err(|error| files::io_error(folder, &error))
}

/// Returns the ID, or else the name, of the cluster that has `name` as its name or label.
pub(super) fn holder_of(path: &Path, name: &str) -> Result<Option<String>, CommandError> {
    let text = read(path)?;
    validate(path, &text)?;
    let mut entries = entries(path, &text)?.into_iter();
    let holder = entries.find(|entry| entry.is(name) || entry.label.as_deref() == Some(name));
    Ok(holder.map(|entry| entry.id.unwrap_or(entry.name)))
}

/// Reads the file. A missing one has no clusters.
fn read(path: &Path) -> Result<String, CommandError> {
    // Users of the KMS slot set the variable to /dev/null, which would swallow the change.
    if fs::metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
        return Err(CommandError::new(format!(
            "{} is not a regular file: unset STRONGROOM_PKCS11, or name another file",
            path.display()
        )));
    }
    match fs::File::open(path).and_then(|file| saved::read_text(file, FILE_BYTES_MAX)) {
        Ok(text) => Ok(text.expose().clone()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        Err(error) => Err(files::io_error(path, &error)),
    }
}

/// The part of the file that identifies its clusters.
#[derive(Deserialize)]
struct Entries {
    #[serde(default)]
    cluster: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    name: String,
    id: Option<String>,
    slot: Option<u32>,
    label: Option<String>,
}

impl Entry {
    fn is(&self, name: &str) -> bool {
        self.name == name || self.id.as_deref() == Some(name)
    }
}

/// Returns the position and entry of the cluster with this ID or name.
fn find<'e>(entries: &'e [Entry], name: &str) -> Result<(usize, &'e Entry), CommandError> {
    let found = entries.iter().enumerate().find(|(_, entry)| entry.is(name));
    found.ok_or_else(|| CommandError::new(format!("There is no cluster {name}")))
}

/// Refuses an edited `text` that does not have the `expected` slots and clusters.
fn check_slots(path: &Path, text: &str, expected: &[(u32, &str)]) -> Result<(), CommandError> {
    if slots(&entries(path, text)?) != expected {
        return Err(CommandError::new(
            "The cluster is not in a [[cluster]] table: edit the file manually",
        ));
    }
    Ok(())
}

/// Returns the slot ID and name of each cluster.
fn slots(entries: &[Entry]) -> Vec<(u32, &str)> {
    (0..)
        .zip(entries)
        .map(|(position, entry)| (entry.slot.unwrap_or(position), entry.name.as_str()))
        .collect()
}

/// Returns the highest slot ID that a cluster has, or had until its removal.
fn highest_slot(entries: &[Entry], text: &str) -> Option<u32> {
    let used = slots(entries).into_iter().map(|(slot, _)| slot);
    used.chain(reservations::slots(text)).max()
}

/// Lists the clusters without opening their certificates, so that a broken one can be removed.
fn entries(path: &Path, text: &str) -> Result<Vec<Entry>, CommandError> {
    match toml::from_str::<Entries>(text) {
        Ok(entries) => Ok(entries.cluster),
        // The parser's own error would quote the file.
        Err(_) => validate(path, text).map(|()| Vec::new()),
    }
}

fn validate(path: &Path, text: &str) -> Result<(), CommandError> {
    let parsed = Configuration::parse(path, text).map(drop);
    parsed.map_err(|error| CommandError::new(error.to_string()))
}

/// Replaces the file and keeps its owner, mode and symbolic links, so that applications can still
/// read it.
fn replace(path: &Path, text: &str) -> Result<(), CommandError> {
    let fault = |error: io::Error| files::io_error(path, &error);
    let Ok(previous) = fs::metadata(path) else {
        fs::create_dir_all(folder_of(path)).map_err(fault)?;
        return files::write(path, text.as_bytes());
    };
    files::write_with(&fs::canonicalize(path).map_err(fault)?, |file| {
        let owner = rustix::process::geteuid().is_root().then(|| previous.uid());
        // Keep the mode only with the group, so that it never grants access to a different one.
        if fchown(&*file, owner, Some(previous.gid())).is_ok() {
            file.set_permissions(previous.permissions())
                .map_err(fault)?;
        }
        file.write_all(text.as_bytes()).map_err(fault)
    })
}

impl AddCluster {
    /// Returns `text` with this cluster at its end.
    fn appended(
        &self,
        path: &Path,
        text: &str,
        existing: &[Entry],
    ) -> Result<String, CommandError> {
        self.check_is_new(existing, None)?;
        let slot = self.choose_slot(existing, text);
        // Slot 0 of a first cluster needs no setting, and cannot move.
        let setting = (slot != 0 || !existing.is_empty()).then_some(slot);
        let table = self.to_toml(folder_of(path), setting)?;
        let text = format!("{}{table}", reservations::release(text, slot));
        validate(path, &text)?;
        Ok(text)
    }

    /// Refuses the ID or name of a cluster other than the one at the position `replaced`.
    fn check_is_new(
        &self,
        existing: &[Entry],
        replaced: Option<usize>,
    ) -> Result<(), CommandError> {
        for name in self.name.iter().chain([&self.cluster_id]) {
            let mut clusters = existing.iter().enumerate();
            if clusters.any(|(index, cluster)| Some(index) != replaced && cluster.is(name)) {
                return Err(CommandError::new(format!(
                    "The cluster {name} is already configured: remove it first"
                )));
            }
        }
        Ok(())
    }

    /// Returns `text` with this cluster in the place of `replaced`. Programs select a cluster by
    /// its slot, label or name, so it takes all three.
    fn in_place_of(
        &self,
        replaced: &str,
        path: &Path,
        text: &str,
        existing: &[Entry],
    ) -> Result<String, CommandError> {
        let (index, old) = find(existing, replaced)?;
        // An ID names only its own cluster, and a --cluster-id that is no ID is the new name.
        let keeps_name = !Cluster::is_id(&old.name) && Cluster::is_id(&self.cluster_id);
        let successor = Self {
            name: self
                .name
                .clone()
                .or_else(|| keeps_name.then(|| old.name.clone())),
            label: self.label.clone().or_else(|| old.label.clone()),
            ..self.clone()
        };
        successor.check_is_new(existing, Some(index))?;
        let table = successor.to_toml(folder_of(path), old.slot)?;
        let text = replace_table(text, existing, index, Some(table.trim_start()));
        let mut expected = slots(existing);
        if let Some((_, name)) = expected.get_mut(index) {
            *name = successor.name.as_ref().unwrap_or(&successor.cluster_id);
        }
        check_slots(path, &text, &expected)?;
        validate(path, &text)?;
        Ok(text)
    }

    /// Returns the slot ID. Unless asked, it is never that of another cluster, even a removed one,
    /// because programs can still send their PIN there.
    fn choose_slot(&self, existing: &[Entry], text: &str) -> u32 {
        let next = highest_slot(existing, text).map_or(0, |highest| highest.saturating_add(1));
        self.slot
            .or_else(|| reservations::slot_of(text, &self.cluster_id))
            .unwrap_or(next)
    }

    /// Returns the cluster's TOML table, for a file in `folder`.
    fn to_toml(&self, folder: &Path, slot: Option<u32>) -> Result<String, CommandError> {
        let (sockets, addresses): (Vec<_>, Vec<_>) = self
            .address
            .iter()
            .partition(|address| address.contains('/') && !address.contains("://"));
        let mut cluster = toml::Table::new();
        let name = self.name.as_ref().unwrap_or(&self.cluster_id);
        cluster.insert("name".to_owned(), name.clone().into());
        if self.name.is_some() {
            cluster.insert("id".to_owned(), self.cluster_id.clone().into());
        }
        if let Some(slot) = slot {
            cluster.insert("slot".to_owned(), i64::from(slot).into());
        }
        if let Some(label) = &self.label {
            cluster.insert("label".to_owned(), label.clone().into());
        }
        if !sockets.is_empty() {
            let sockets = sockets
                .into_iter()
                .map(|socket| socket_path(folder, socket))
                .collect::<Vec<_>>();
            cluster.insert("sockets".to_owned(), sockets.into());
        }
        if !addresses.is_empty() {
            let addresses = addresses.into_iter().map(|address| with_port(address));
            let addresses = addresses.collect::<Result<Vec<_>, _>>()?;
            cluster.insert("address".to_owned(), addresses.into());
            if !Cluster::is_id(&self.cluster_id) {
                output::note(
                    "Warning: a server with several clusters needs the cluster ID: use \
                     --cluster-id cluster-… with --name",
                );
            }
        }
        for (name, file) in [
            ("ca", &self.hsm_ca_cert),
            ("client_certificate", &self.client_cert_hsm_tls_file),
            ("client_key", &self.client_key_hsm_tls_file),
        ] {
            if let Some(file) = file {
                let path = absolute(file).map_err(|error| files::io_error(file, &error))?;
                let path = path.to_string_lossy().into_owned();
                cluster.insert(name.to_owned(), path.into());
            }
        }
        if self.enable_key_availability_check {
            cluster.insert("availability_check".to_owned(), true.into());
        }
        Ok(format!("\n[[cluster]]\n{cluster}"))
    }
}

/// Makes a path absolute, unless it starts with `~` or `$` or exists relative to the file's
/// `folder`.
fn socket_path(folder: &Path, argument: &str) -> String {
    match absolute(argument) {
        Ok(path) if !argument.starts_with(['~', '$']) && !folder.join(argument).exists() => {
            path.to_string_lossy().into_owned()
        }
        _ => argument.to_owned(),
    }
}

fn with_port(address: &str) -> Result<String, CommandError> {
    Endpoint::parse_address(address)
        .map_err(|expected| CommandError::new(format!("Invalid address: expected {expected}")))
}

/// Replaces the cluster at `index` in `text`, from its table header to the next one. Without a
/// `successor`, later clusters that have their slot ID from their position get it as a setting.
fn replace_table(text: &str, entries: &[Entry], index: usize, successor: Option<&str>) -> String {
    let mut kept = String::new();
    let mut tables = entries.iter().enumerate();
    let mut is_removed = false;
    for line in text.split_inclusive('\n') {
        let is_header = line.trim_start().starts_with("[[");
        let started = is_header.then(|| tables.next()).flatten();
        if let Some((position, _)) = started {
            is_removed = position == index;
            kept.extend(successor.filter(|_| is_removed));
        }
        if !is_removed {
            kept.push_str(line);
        }
        if let Some((position, Entry { slot: None, .. })) = started
            && position > index
            && successor.is_none()
        {
            kept.push_str(&format!("slot = {position}\n"));
        }
    }
    kept
}
