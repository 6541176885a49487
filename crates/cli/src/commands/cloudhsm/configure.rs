//! `configure`: which clusters this machine's applications use. The PKCS#11 library reads the same file. What others wrote into it
//! stays as it is.

use std::fs;
use std::path::{Path, PathBuf, absolute};

use strongroom_base::saved;
use strongroom_hsm_client::{Cluster, Configuration, Place};

use super::answer::{Answer, Outcome, Refused};
use super::files;

#[cfg(test)]
mod tests;

const FILE_BYTES_MAX: u64 = 256 << 10;

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    action: Action,
    /// The file; by default what STRONGROOM_PKCS11 says, and else /etc/strongroom/pkcs11.toml
    #[arg(long, global = true, value_name = "FILE")]
    config: Option<PathBuf>,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Add a cluster
    AddCluster(New),
    /// Remove a cluster
    RemoveCluster {
        /// Its id or name
        #[arg(long)]
        cluster_id: String,
    },
}

/// A cluster that the file does not have.
#[derive(clap::Args)]
struct New {
    /// What it is called from now on
    #[arg(long)]
    cluster_id: String,
    /// Where an HSM is: HOST or HOST:PORT, or the path of a socket or of a folder with sockets. Again for more
    #[arg(long, short = 'a', required = true, value_name = "ADDRESS")]
    address: Vec<String>,
    /// The certificate that you signed the cluster's with
    #[arg(long, value_name = "FILE")]
    hsm_ca_cert: Option<PathBuf>,
    /// The certificate that programs show, where the cluster wants one (cluster mtls)
    #[arg(long, value_name = "FILE", requires = "client_key_hsm_tls_file")]
    client_cert_hsm_tls_file: Option<PathBuf>,
    /// Its private key
    #[arg(long, value_name = "FILE", requires = "client_cert_hsm_tls_file")]
    client_key_hsm_tls_file: Option<PathBuf>,
    /// Make and use keys only while two HSMs of the cluster answer
    #[arg(long)]
    enable_key_availability_check: bool,
}

impl Arguments {
    pub(super) fn run(&self) -> Outcome {
        let usual = Configuration::usual_path();
        let path = self.config.as_deref().unwrap_or(&usual);
        let text =
            match fs::File::open(path).and_then(|file| saved::read_text(file, FILE_BYTES_MAX)) {
                Ok(text) => text.expose().clone(),
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
                Err(error) => return Err(files::fault(path, &error)),
            };
        let known = match text.is_empty() {
            true => Vec::new(),
            false => read(path)?,
        };
        match &self.action {
            Action::AddCluster(new) => {
                if known.iter().any(|cluster| is(cluster, &new.cluster_id)) {
                    return Err(Refused::new(format!(
                        "There is a cluster {}: remove it first",
                        new.cluster_id
                    )));
                }
                replace(path, &text, &format!("{text}{}", new.describe()?))?;
                Answer::message("Cluster added successfully")
            }
            Action::RemoveCluster { cluster_id } => {
                let place = known.iter().position(|cluster| is(cluster, cluster_id));
                let place = place
                    .ok_or_else(|| Refused::new(format!("There is no cluster {cluster_id}")))?;
                replace(path, &text, &without(&text, place))?;
                Answer::message("Cluster removed successfully")
            }
        }
    }
}

fn is(cluster: &Cluster, wanted: &str) -> bool {
    cluster.name == wanted || cluster.id.as_deref() == Some(wanted)
}

fn read(path: &Path) -> Result<Vec<Cluster>, Refused> {
    let read = Configuration::read(path).map_err(|error| Refused::new(error.to_string()));
    Ok(read?.clusters)
}

/// Writes the new text, and the old one again if nobody could read the new one.
fn replace(path: &Path, before: &str, after: &str) -> Result<(), Refused> {
    files::write(path, after.as_bytes())?;
    read(path).map(drop).inspect_err(|_| {
        // The error that there is says more than one about this.
        let _put_back = files::write(path, before.as_bytes());
    })
}

impl New {
    /// The cluster in TOML.
    fn describe(&self) -> Result<String, Refused> {
        let (sockets, addresses): (Vec<_>, Vec<_>) = self
            .address
            .iter()
            .partition(|address| address.contains('/') && !address.contains("://"));
        let mut cluster = toml::Table::new();
        cluster.insert("name".to_owned(), self.cluster_id.clone().into());
        if !sockets.is_empty() {
            let sockets = sockets.into_iter().cloned().collect::<Vec<_>>();
            cluster.insert("sockets".to_owned(), sockets.into());
        }
        if !addresses.is_empty() {
            let addresses = addresses.into_iter().map(|address| with_port(address));
            let addresses = addresses.collect::<Result<Vec<_>, _>>()?;
            cluster.insert("address".to_owned(), addresses.into());
        }
        for (name, file) in [
            ("ca", &self.hsm_ca_cert),
            ("client_certificate", &self.client_cert_hsm_tls_file),
            ("client_key", &self.client_key_hsm_tls_file),
        ] {
            if let Some(file) = file {
                let path = absolute(file).map_err(|error| files::fault(file, &error))?;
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

fn with_port(address: &str) -> Result<String, Refused> {
    Place::parse_address(address)
        .map_err(|expected| Refused::new(format!("Invalid address: expected {expected}")))
}

/// The text without its cluster at `place`, from its heading to the next one.
fn without(text: &str, place: usize) -> String {
    let mut headings = 0_usize;
    let kept = text.split_inclusive('\n').filter(|line| {
        if line.trim_start().starts_with("[[") {
            headings = headings.saturating_add(1);
        }
        headings != place.saturating_add(1)
    });
    kept.collect()
}
