//! `strongroom init --unattended`: runs before every start of every node, and initializes at most
//! one data folder, once. An interrupted run is completed by the next.

use std::path::Path;
use std::sync::Arc;

use strongroom_admin::bootstrap;
use strongroom_base::Env;
use strongroom_base::id::AccountId;
use strongroom_core::domain::NewSeal;
use strongroom_core::key_process::anchor::ANCHOR_FILE;
use strongroom_core::nodes::files::NodeFile;
use strongroom_server::server::StartError;
use strongroom_store::replica::transfer::{self, TransferError};
use strongroom_store::{Folder, FolderDraft, Kind, remove_file, replace_file};
use strongroom_store_etcd::Location;
use tracing::Level;

use super::installation;
use crate::commands::encrypt_secret;
use crate::config::Config;
use crate::config::cluster::{self, Destination};
use crate::config::secret_source::Source;
use crate::joining::{self, JoinPort};
use crate::{BoxError, data_folder, output, server, terminal};

/// Marks a new data folder that still needs [`complete`].
const PENDING_FILE: &str = "init.pending";

pub(super) fn run(
    config: &Config,
    secret_file: &Path,
    store: Option<&Location>,
    account: AccountId,
) -> Result<(), BoxError> {
    server::start_logging(config.log.format, Level::INFO);
    let outcome = server::block_on(async {
        let stop = server::told_to_end()?;
        tokio::select! {
            outcome = initialize(config, secret_file, store, account) => outcome,
            () = stop => Err("interrupted; run the command again".into()),
        }
    })?;
    Ok(output::print(&format!(
        "{} {outcome}.\n",
        config.data.display()
    ))?)
}

/// Returns what has become of the data folder.
async fn initialize(
    config: &Config,
    secret_file: &Path,
    store: Option<&Location>,
    account: AccountId,
) -> Result<&'static str, BoxError> {
    if config.cluster.is_some() && store.is_none() {
        return Err(
            "the configuration has a [cluster] table; add --store etcd://HOST:PORT/PREFIX".into(),
        );
    }
    if FolderDraft::can_begin(&config.data)? {
        if let Some(store) = store
            && !may_found(config, store).await?
        {
            return Ok("stays empty; `strongroom serve` joins the other nodes");
        }
        require_no_history(config).await?;
        installation::require_new(&config.data)?;
        create(config, secret_file, store, account).await?;
    }
    Folder::check(&config.data, Kind::Server)?;
    if !config.data.join(PENDING_FILE).exists() {
        installation::record_or_warn().await;
        return Ok("is already initialized");
    }
    complete(config, secret_file).await?;
    Ok("was initialized. Once the server runs, run `strongroom account create`")
}

/// Returns whether this node is to begin a cluster in `store`.
async fn may_found(config: &Config, store: &Location) -> Result<bool, BoxError> {
    let cluster = cluster::required(config.cluster.as_ref())?;
    let table = cluster.join.as_ref().ok_or(
        "--unattended must ask the other nodes whether they have data; add a [cluster.join] table",
    )?;
    let port = JoinPort::bind(table, cluster.identity()?.name).await?;
    let Destination { etcd, .. } = Destination::connect(Some(cluster), store)?;
    match transfer::check_unused(&etcd).await {
        Err(TransferError::InUse) => return Ok(false),
        checked => checked?,
    }
    if !joining::is_founder(table, &port).await? {
        return Ok(false);
    }
    Destination::check(Some(cluster), store).await?;
    Ok(true)
}

/// An empty data folder beside a used backup target was lost. A new domain would serve without its keys.
async fn require_no_history(config: &Config) -> Result<(), BoxError> {
    let Some(backup) = &config.backup else {
        return Ok(());
    };
    let target = backup.source(&config.data, &Env::system())?;
    let (listed, folder) = (Arc::clone(&target), config.data.clone());
    let data = config.data.display();
    match strongroom_workers::spawn_blocking(move || data_folder::has_history(&*listed, &folder)).await? {
        Ok(false) => Ok(()),
        Ok(true) => Err(format!(
            "{data} is empty, but {target} has the backups of a server, so no new one was created\n  \
             to get its keys back, run `strongroom recover`; with the Helm chart, set maintenance=true first\n  \
             for a new server without those keys, choose an empty backup folder or prefix"
        )
        .into()),
        Err(error) => Err(format!(
            "{data} stays empty, because {target} cannot be read and may have the keys of a lost server: {error}\n  {}",
            target.remedy(&error)
        )
        .into()),
    }
}

/// Creates the data folder with a domain and no records, or leaves it empty.
async fn create(
    config: &Config,
    secret_file: &Path,
    store: Option<&Location>,
    account: AccountId,
) -> Result<(), BoxError> {
    let passphrase = terminal::new_passphrase("Passphrase", Some(secret_file))?;
    let (env, draft) = (Env::system(), FolderDraft::begin(&config.data)?);
    let in_folder = || draft.content().join(ANCHOR_FILE);
    let anchor = config.anchor.file.clone().unwrap_or_else(in_folder);
    let seal = NewSeal::Passphrase(&passphrase);
    let domain = bootstrap::draft(&env, &config.key_program(), &seal, &anchor, account).await?;
    let stored = domain.store_domain(&draft.folder(), &anchor);
    stored.map_err(StartError::Domain)?;
    if let Some(store) = store {
        NodeFile::first(&env, store.to_string()).write(draft.content())?;
    }
    replace_file(draft.content(), PENDING_FILE, b"")?;
    Ok(draft.finish(Kind::Server)?)
}

/// Does the steps that involve other machines. Each can be repeated.
async fn complete(config: &Config, secret_file: &Path) -> Result<(), BoxError> {
    let data = &config.data;
    if let Some(Source::Kms(kms)) = config.unseal_sources()?.secret {
        encrypt_secret::encrypt(&config.key_program(), &kms, data, Some(secret_file)).await?;
    }
    if let Some(node) = NodeFile::read(data)? {
        let etcd = cluster::required(config.cluster.as_ref())?.connect_to(&node, data)?;
        let claimed = match transfer::check_claim(&etcd, &node.history).await {
            Err(TransferError::Foreign) => transfer::claim(&etcd, &node.history).await.map(drop),
            checked => checked,
        };
        if claimed == Err(TransferError::InUse) {
            return Err(format!(
                "another node has initialized {} meanwhile; {} has no keys yet, so empty it to join that node",
                node.store,
                data.display()
            )
            .into());
        }
        claimed?;
    }
    installation::record().await?;
    Ok(remove_file(data, PENDING_FILE)?)
}
