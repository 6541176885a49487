//! `strongroom serve`: serves a data folder that `init` made. It starts sealed, and opens by itself if `[seal]` says with what.

mod certificates;
pub(super) mod listeners;
pub(super) mod loading;
mod mounts;
pub(super) mod node;
mod self_renewal;

use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;

use strongroom_aws::s3;
use strongroom_base::Env;
use strongroom_core::audit::log::AuditOptions;
use strongroom_core::threads::workers::Threads;
use strongroom_server::http::for_clients;
use strongroom_server::server::health::auto_unseal;
use strongroom_server::server::{Options, Unsealing, notifications, renewal};
use strongroom_service_cloudhsm::hsm_hosting::Hosting;
use tracing::Level;

use super::recover::{SECRET_VARIABLE, unattended};
use crate::config::Config;
use crate::config::secret_source::Sources;
use crate::config::secret_source::errand::{ByErrand, Reload};
use crate::config::webhooks;
use crate::server::Addresses;
use crate::supervision::reload_requests;
use crate::{
    BoxError, config, data_folder, object_backup, operator, output, ownership, package, ports,
    server,
};
use strongroom_core::state::hold;
use strongroom_store::FolderDraft;

/// Where HSMs are reached if no folder is named, in the data folder.
pub(super) const HSM_FOLDER: &str = "hsm";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The configuration file
    #[arg(long, value_name = "FILE", default_value = package::default_config())]
    #[arg(required = package::default_config().is_none())]
    config: PathBuf,
    /// Put the server on hold, as a copy that must destroy nothing and change no other system
    #[arg(long)]
    hold: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    server::forbid_dumps()?;
    let config = config::read(&arguments.config)?;
    server::start_logging(config.log.format, Level::INFO);
    ownership::refuse_root(&config.data, &ownership::SERVER)?;
    ownership::warn_if_foreign(&config.data);
    if let Some(file) = std::env::var_os(SECRET_VARIABLE) {
        unattended::run(&arguments.config, &config, Path::new(&file))?;
    }
    if arguments.hold && config.cluster.is_some() {
        return Err(
            "--hold is for a single server; copy a cluster by recovering one from its backups"
                .into(),
        );
    }
    if arguments.hold && !FolderDraft::can_begin(&config.data)? {
        hold::mark(&config.data)?;
    }
    server::block_on(start(&arguments.config, config))
}

async fn start(path: &Path, config: Config) -> Result<(), BoxError> {
    let (asked, check_sources) = (reload_requests()?, reload_requests()?);
    let mut stop = pin!(server::told_to_end()?);
    let env = Env::system();
    let tamper = config
        .tamper
        .as_ref()
        .map(|table| table.options(path))
        .unwrap_or_default();
    tamper
        .respond_before_start(&config.data, &env.clock)
        .await?;
    let loaded = loading::load(&env, &config)?;
    for warning in config
        .tamper
        .iter()
        .flat_map(|table| table.secret_warnings(path, &config.data))
    {
        tracing::warn!("{warning}");
    }
    let join_port = tokio::select! {
        joined = node::join(&config) => joined?.map(|port| (port, config.data.clone())),
        () = &mut stop => return Ok(()),
    };
    let (certificate, renewals, backups) = (loaded.certificate, loaded.renewals, loaded.backups);
    let next = next(path, &loaded.sources);
    let secrets = ByErrand::new(loaded.sources, reload_of(path), config.data.clone());
    let threads = Threads::for_processors()?;
    let options = Options {
        backups,
        env,
        settings: loaded.settings,
        node: node::options(&config)?,
        hosting: Some(Arc::new(hosting(&config)?)),
        folder: data_folder::open(&config.data)?,
        program: config.key_program(),
        unsealing: Unsealing::Fetched(Arc::new(secrets)),
        audit: AuditOptions::SERVER,
        retention: loaded.retention,
        delivery: loaded.delivery,
        anchor: config.anchor.file.clone(),
        workers: threads.workers(),
        tamper,
    };
    let endpoint = for_clients(config.listen, certificate.as_deref()).endpoint;
    let endpoint = config.public_url()?.unwrap_or(endpoint);
    let sections = &options.settings.sections;
    sections.get_or_insert_with(|| webhooks::target(endpoint, path));
    let machine = options.settings.machine.as_ref();
    let sender = webhooks::sender(&config.data, machine, options.node.as_ref())?;
    options.settings.webhooks.set_site(&sender.site);
    let (subscriptions, heartbeat) = (loaded.subscriptions, loaded.heartbeat);
    mounts::watch(&config)?;
    let copies_objects = config
        .service
        .iter()
        .any(|it| it.principal == s3::PRINCIPAL)
        && config
            .backup
            .as_ref()
            .is_some_and(|table| table.includes_objects());
    if let Some(folder) = loaded.trail_folder {
        // A disk that hangs must delay neither the start nor the stop.
        std::thread::Builder::new().spawn(move || folder.prepare())?;
    }
    if let Some(tls) = config.tls {
        let reload = reload_requests()?;
        strongroom_workers::spawn(self_renewal::watch(tls.certificate, tls.key, reload));
    }
    server::run(loaded.listen, options, stop, |addresses, service| {
        let (notices, certificate) = (service.notices(), certificate.as_deref());
        notices.change(|noted| noted.clients = Some(for_clients(addresses.public, certificate)));
        strongroom_workers::spawn(renewal::watch_files(renewals, notices, Some(asked)));
        strongroom_workers::spawn(auto_unseal::watch(Arc::clone(service), check_sources));
        notifications::start(service, sender, &subscriptions, heartbeat);
        if copies_objects {
            object_backup::scheduled::start(service);
        }
        let scheme = match certificate {
            Some(_) => "https",
            None => "http",
        };
        if let Some((port, data)) = join_port {
            port.answer_for(Arc::clone(service), data);
        }

        let hold = service.sealed_because().filter(|_| service.has_seal_hold());
        greet(scheme, addresses, hold.as_ref().unwrap_or(&next));
        Ok(())
    })
    .await
}

fn hosting(config: &Config) -> Result<Hosting, BoxError> {
    let sockets = config.hsm.sockets.clone();
    Ok(Hosting {
        folder: sockets.unwrap_or_else(|| config.data.join(HSM_FOLDER)),
        listener: config.hsm.listen.map(listen_for_applications).transpose()?,
        development: None,
    })
}

/// Where applications on other machines reach HSMs.
fn listen_for_applications(address: SocketAddr) -> Result<TcpListener, BoxError> {
    let listener = TcpListener::bind(address);
    let fault = |error| format!("[hsm] listen: {}", ports::explain(address, &error));
    let listener = listener.map_err(fault)?;
    let address = listener.local_addr()?;
    tracing::info!(%address, "listening for remote HSM clients");
    Ok(listener)
}

fn reload_of(path: &Path) -> Option<Reload> {
    let path = path.is_file().then(|| path.to_owned())?;
    Some(Box::new(move || config::read(&path)?.unseal_sources()))
}

/// What opens the server.
fn next(config: &Path, sources: &Sources) -> String {
    match sources.first() {
        Some(source) => format!("it unseals with the secret from {source}"),
        None => format!("run `{}`", operator::command("unseal", config)),
    }
}

fn greet(scheme: &str, addresses: Addresses, next: &str) {
    let console = (addresses.console).map(|address| format!("; console at {scheme}://{address}"));
    let greeting = format!(
        "Strongroom {} at {scheme}://{}, sealed: {next}{}{}{}{}\n",
        env!("CARGO_PKG_VERSION"),
        addresses.public,
        server::vault_note(scheme, addresses) + &addresses.pki.note(scheme),
        server::xks_proxy_note(addresses),
        server::metrics_told(addresses),
        console.unwrap_or_default()
    );
    // Whoever needs their keys needs no greeting: a full disk must not keep the server from them.
    if let Err(error) = output::print(&greeting) {
        tracing::warn!(%error, "the server is ready, but cannot write to standard output");
    }
}
