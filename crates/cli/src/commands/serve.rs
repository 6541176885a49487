//! `strongroom serve`: serves a data folder that `init` made. It starts sealed, and opens by itself if `[seal]` says with what.

mod certificates;
mod listeners;
mod node;

use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;

use strongroom_base::Env;
use strongroom_core::audit::log::AuditOptions;
use strongroom_core::kms::Settings;
use strongroom_core::nodes::NodeOptions;
use strongroom_core::state::AccountRule;
use strongroom_core::threads::workers::{Threads, Workers};
use strongroom_health::EXPIRY_NOTICE;
use strongroom_server::http::cors::AllowedOrigins;
use strongroom_server::http::for_clients;
use strongroom_server::http::tls::Certificate;
use strongroom_server::server::health::auto_unseal;
use strongroom_server::server::renewal::{self, Renewal};
use strongroom_server::server::{Options, Unsealing};
use strongroom_server::services::quotas;
use strongroom_service_cloudhsm::hsm_hosting::Hosting;
use strongroom_service_cloudtrail::delivery::INTERVAL;
use tokio::signal::unix::{SignalKind, signal};
use tracing::Level;

use crate::config::{Config, Tls};
use crate::key_sets::KeySets;
use crate::secret_source::Sources;
use crate::secret_source::errand::{ByErrand, Reload};
use crate::server::Addresses;
use crate::{
    Failed, config, console, data_folder, operator, output, ownership, ports, retention,
    rotation_functions, server, tokens, webhooks, xks_endpoints, xks_proxy,
};

/// Where HSMs are reached if no folder is named, in the data folder.
const HSM_FOLDER: &str = "hsm";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The configuration file
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    server::forbid_dumps()?;
    let config = config::read(&arguments.config)?;
    server::start_logging(config.log.format, Level::INFO);
    ownership::warn_if_foreign(&config.data);
    listeners::check_distinct(&config)?;
    server::block_on(start(&arguments.config, config))
}

async fn start(path: &Path, mut config: Config) -> Result<(), Failed> {
    // From now on this signal has files read again. Before, it would end the server.
    let asked = signal(SignalKind::hangup())?;
    let check_sources = signal(SignalKind::hangup())?;
    let mut stop = pin!(server::told_to_end()?);
    let join_port = tokio::select! {
        joined = node::join(&config) => joined?.map(|port| (port, config.data.clone())),
        () = &mut stop => return Ok(()),
    };
    let node = node::options(&config)?;
    let tls = config.tls.as_ref();
    let certificate = tls.map(|files| Certificate::read(&files.certificate, &files.key));
    let certificate = certificate.transpose()?.map(Arc::new);
    let notice = tls.map_or(Ok(EXPIRY_NOTICE), Tls::expiry_notice)?;
    let mut renewals = certificates::reports(&config);
    renewals.extend(node::credential_report(&config));
    renewals.extend(certificate.clone().map(|it| it.renewal(notice)));
    let sign_in = config::sign_in_of(&config.oidc)?;
    let key_sets = KeySets::read(std::mem::take(&mut config.oidc))?;
    let sources = config.unseal_sources()?;
    let next = next(path, &sources);
    let secrets = ByErrand::new(sources, reload_of(path), config.data.clone());
    let xks_proxy = config.xks_proxy.take().map(xks_proxy::Configured::open);
    let (xks_proxy, xks_renewals) = xks_proxy.transpose()?.unzip();
    let listen = server::Listen {
        address: config.listen,
        tls: certificate.as_ref().map(|it| it.acceptor()).transpose()?,
        services: (config.service.iter())
            .map(|one| (one.principal.clone(), one.socket.clone()))
            .collect(),
        gateway: None,
        metrics: config.metrics.as_ref().map(|metrics| metrics.listen),
        vault: config.vault.as_ref().map(|vault| vault.listen),
        pki: crate::pki_listeners::Listen::configured(config.crl.as_ref(), config.acme.as_ref()),
        disks: crate::disk_listener::Listen::configured(config.disks.as_ref()),
        console: (config.console.as_ref()).map(|it| console::Listen::new(it.listen)),
        sign_in,
        xks_proxy,
        connections_max: config.connections_max,
        origins: AllowedOrigins::Listed(config.cors.allowed_origins.clone()),
    };
    let backups = config
        .backup
        .as_ref()
        .map(|table| table.open(&config.data, &Env::system()));
    let backups = backups.transpose()?;
    let threads = Threads::for_processors()?;
    let options = options(config, secrets, &key_sets, threads.workers(), node)?;
    renewals.extend(provider_renewal(key_sets, &options.settings));
    renewals.extend(xks_renewals.into_iter().flatten());
    server::run(listen, options, stop, |addresses, service| {
        let (notices, certificate) = (service.notices(), certificate.as_deref());
        notices.change(|noted| noted.clients = Some(for_clients(addresses.public, certificate)));
        tokio::spawn(renewal::keep_up(renewals, notices, Some(asked)));
        tokio::spawn(auto_unseal::watch(Arc::clone(service), check_sources));
        let scheme = match certificate {
            Some(_) => "https",
            None => "http",
        };
        warn_of_clear(scheme, addresses.public);
        for address in addresses.vault.into_iter().chain(addresses.pki.acme) {
            warn_of_clear(scheme, address);
        }
        if let Some(address) = addresses.console {
            warn_of_clear(scheme, address);
        }
        if let Some((port, data)) = join_port {
            port.answer_for(Arc::clone(service), data);
        }
        if let Some(backups) = backups {
            backups.start(service);
        }
        greet(scheme, addresses, &next);
        Ok(())
    })
    .await
}

fn options(
    config: Config,
    secrets: ByErrand,
    key_sets: &KeySets,
    workers: Workers,
    node: Option<NodeOptions>,
) -> Result<Options, Failed> {
    let env = Env::system();
    let program = config.key_program();
    let audit = &config.audit;
    let retention = retention::configured(audit.max_age.as_ref(), audit.max_bytes.as_ref())?;
    let delivery = config.delivery.as_ref();
    let delivery = delivery.map(|configured| configured.open(&env, INTERVAL));
    let quotas = config.quotas.as_ref();
    let quotas = quotas.map(quotas::Written::validate);
    let services = config.service.into_iter();
    let data = config.data.clone();
    let hosting = Hosting {
        folder: (config.hsm.sockets).unwrap_or_else(|| data.join(HSM_FOLDER)),
        listener: config.hsm.listen.map(listen_for_applications).transpose()?,
        development: None,
    };
    Ok(Options {
        env,
        settings: Settings {
            accounts: AccountRule::Created,
            attestation_roots: server::attestation_roots(config.attestation_roots.as_deref())?,
            identity_providers: Arc::new(key_sets.providers()?.into()),
            services: services.map(|one| one.principal).collect(),
            strictness: config.audit.strict.into(),
            quotas: quotas.transpose()?.map(Arc::new),
            rotation_functions: rotation_functions::open(&config.rotation)?,
            webhooks: webhooks::open(&config.webhook)?,
            acme_url: None,
            disks_url: None,
            xks_endpoints: xks_endpoints::open(&config.xks_endpoint)?,
            tokens: tokens::open(&config.token)?,
            development: None,
        },
        folder: data_folder::open(&config.data)?,
        program,
        unsealing: Unsealing::Fetched(Arc::new(secrets)),
        audit: AuditOptions::SERVER,
        retention,
        delivery: delivery.transpose()?,
        anchor: config.anchor.file,
        workers,
        hosting: Some(Arc::new(hosting)),
        node,
    })
}

/// Where applications on other machines reach HSMs.
fn listen_for_applications(address: SocketAddr) -> Result<TcpListener, Failed> {
    let listener = TcpListener::bind(address);
    let fault = |error| format!("[hsm] listen: {}", ports::explain(address, &error));
    let listener = listener.map_err(fault)?;
    let address = listener.local_addr()?;
    tracing::info!(%address, "listening for remote HSM clients");
    Ok(listener)
}

/// Returns what reloads the keys of identity providers, if there are any.
fn provider_renewal(mut key_sets: KeySets, settings: &Settings) -> Option<Renewal> {
    let (files, in_force) = (key_sets.files(), Arc::clone(&settings.identity_providers));
    let renew = move || {
        let renewed = key_sets.renew();
        let providers = key_sets.providers();
        in_force.store(providers.map_err(|error| error.to_string())?);
        renewed.map_err(|error| error.to_string())
    };
    match files.is_empty() {
        true => None,
        false => Some(Renewal::new(files, Box::new(renew))),
    }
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

fn warn_of_clear(scheme: &str, address: SocketAddr) {
    if scheme == "http" && !address.ip().to_canonical().is_loopback() {
        tracing::warn!(
            %address,
            "plaintexts and data keys cross the network unencrypted; configure [tls]"
        );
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
