//! Validates a configuration and reads the files that it names. Nothing here writes, binds or
//! connects, so that `strongroom config check` can run it beside a server.

use std::sync::Arc;

use strongroom_audit::retention::Retention;
use strongroom_backup::STANDBY_FILE;
use strongroom_backup::schedule::Schedule;
use strongroom_base::Env;
use strongroom_base::id::AccountId;
use strongroom_base::input::account_id;
use strongroom_core::state::AccountRule;
use strongroom_core::threads::extensions::Extensions;
use strongroom_core::unsealed::{Heartbeat, Machine, Settings};
use strongroom_health::{Condition, EXPIRY_NOTICE};
use strongroom_http_client::Endpoint;
use strongroom_server::http::cors::AllowedOrigins;
use strongroom_server::http::tls::Certificate;
use strongroom_server::server::renewal::Renewal;
use strongroom_server::services::quotas;
use strongroom_service_cloudtrail::delivery::folder::FolderSink;
use strongroom_service_cloudtrail::delivery::{Delivery, INTERVAL};
use strongroom_service_notifications::{Subscription, Watcher};

use super::{certificates, listeners, node};
use crate::config::identity_provider::sign_in_of;
use crate::config::key_sets::KeySets;
use crate::config::secret_source::Sources;
use crate::config::xks_proxy::{self, XksProxy};
use crate::config::{Config, Tls, Vault};
use crate::config::{
    disk_listener, pki_listeners, retention, rotation_functions, tokens, webhooks, xks_endpoints,
};
use crate::server::{self, Listen};
use crate::{BoxError, console, data_folder, input};

/// The parts of a server that depend only on its configuration.
pub(crate) struct Loaded {
    pub(crate) listen: Listen,
    pub(crate) sources: Sources,
    pub(crate) renewals: Vec<Renewal>,
    pub(super) settings: Settings,
    pub(super) certificate: Option<Arc<Certificate>>,
    pub(super) retention: Retention,
    pub(super) delivery: Option<Arc<Delivery>>,
    pub(super) trail_folder: Option<FolderSink>,
    pub(super) backups: Option<Schedule>,
    pub(super) subscriptions: Vec<Subscription>,
    pub(super) heartbeat: Option<Heartbeat>,
}

pub(crate) fn load(env: &Env, config: &Config) -> Result<Loaded, BoxError> {
    data_folder::refuse_zeroized(&config.data)?;
    listeners::check_distinct(config)?;
    listeners::check_encrypted(config)?;
    if let Some(proxy) = &config.proxy {
        proxy.open()?.check_credentials()?;
    }
    let tls = config.tls.as_ref();
    let certificate = tls.map(|files| Certificate::read(&files.certificate, &files.key));
    let certificate = certificate.transpose()?.map(Arc::new);
    let notice = tls.map_or(Ok(EXPIRY_NOTICE), Tls::expiry_notice)?;
    let mut renewals = certificates::reports(config);
    renewals.extend(node::credential_report(config));
    renewals.extend(certificate.clone().map(|own| own.renewal(notice)));

    let xks_proxy = config.xks_proxy.clone().map(xks_proxy::Configured::open);
    let (xks_proxy, xks_renewals) = xks_proxy.transpose()?.unzip();
    let listen = listen(config, certificate.as_ref(), xks_proxy)?;
    let key_sets = KeySets::read(config.oidc.clone())?;
    let mut settings = settings(config, &key_sets)?;
    // These are the audiences of tokens that log in only if the API server confirms them.
    if !listen.vault_logins.audiences.is_empty() {
        let providers = settings.identity_providers.load();
        providers.discoveries().for_each(|it| it.require_reviews());
    }
    let subscriptions = webhooks::subscriptions(&config.webhook, &settings.webhooks)?;
    if let Some(watcher) = Watcher::new(env, &subscriptions, webhooks::host_name()) {
        settings.audit_watcher = Some(Arc::new(watcher));
    }
    if settings.journal.is_none() && config.data.join(STANDBY_FILE).exists() {
        return Err("a standby needs the main server's [backup] table, with its journal".into());
    }
    require_journal_in_folder(config, &settings)?;
    renewals.extend(provider_renewal(key_sets, &settings));
    renewals.extend(xks_renewals.into_iter().flatten());

    let (audit, delivery) = (&config.audit, config.delivery.as_ref());
    let trail_folder = delivery.and_then(|table| table.guarded_folder(&config.data));
    let delivery = delivery.map(|table| table.open_with(env, INTERVAL, trail_folder.clone()));
    let backups = config
        .backup
        .as_ref()
        .map(|table| table.open(&config.data, env));
    Ok(Loaded {
        listen,
        sources: config.unseal_sources()?,
        renewals,
        settings,
        certificate,
        retention: retention::configured(audit.max_age.as_ref(), audit.max_bytes.as_ref())?,
        delivery: delivery.transpose()?,
        trail_folder,
        backups: backups.transpose()?,
        subscriptions,
        heartbeat: config
            .heartbeat
            .as_ref()
            .map(|table| table.open())
            .transpose()?,
    })
}

/// Only a bucket can be unable to hold a journal.
fn require_journal_in_folder(config: &Config, settings: &Settings) -> Result<(), BoxError> {
    let has_folder = config.backup.iter().any(|table| table.folder.is_some());
    if has_folder && settings.journal.is_none() && !config.health.accepts(Condition::NoJournal) {
        return Err(
            "[backup] journal: \"off\" is for buckets that cannot hold a journal, because a recovery \
             then loses all keys since the last backup\n  remove the setting, or add \"no_journal\" \
             to `accept` in a [health] table"
                .into(),
        );
    }
    Ok(())
}

fn listen(
    config: &Config,
    certificate: Option<&Arc<Certificate>>,
    xks_proxy: Option<XksProxy>,
) -> Result<Listen, BoxError> {
    let services = config.service.iter();
    Ok(Listen {
        address: config.listen,
        tls: certificate.map(|own| own.acceptor()).transpose()?,
        services: services
            .map(|one| (one.principal.clone(), one.socket.clone()))
            .collect(),
        gateway: None,
        metrics: config.metrics.as_ref().map(|metrics| metrics.listen),
        vault: config.vault.as_ref().map(|vault| vault.listen),
        vault_logins: config.vault.as_ref().map(Vault::logins).unwrap_or_default(),
        pki: pki_listeners::Listen::configured(config.crl.as_ref(), config.acme.as_ref()),
        disks: disk_listener::Listen::configured(config.disks.as_ref()),
        console: config
            .console
            .as_ref()
            .map(|table| console::Listen::new(table.listen, certificate.cloned())),
        sign_in: sign_in_of(&config.oidc)?,
        xks_proxy,
        connections_max: config.connections_max,
        origins: AllowedOrigins::Listed(config.cors.allowed_origins.clone()),
    })
}

fn settings(config: &Config, key_sets: &KeySets) -> Result<Settings, BoxError> {
    let quotas = config.quotas.as_ref().map(quotas::Written::validate);
    let services = config.service.iter();
    let sections = Extensions::default()
        .with(rotation_functions::open(&config.rotation)?)
        .with(xks_endpoints::open(&config.xks_endpoint)?);
    Ok(Settings {
        accounts: AccountRule::Created,
        attestation_roots: server::attestation_roots(config.attestation_roots.as_deref())?,
        identity_providers: Arc::new(key_sets.providers()?.into()),
        services: services.map(|one| one.principal.clone()).collect(),
        strictness: config.audit.strict.into(),
        quotas: quotas.transpose()?.map(Arc::new),
        sections: Arc::new(sections),
        webhooks: webhooks::open(&config.webhook)?,
        audit_watcher: None,
        has_crl_listener: false,
        acme_url: None,
        disks_url: None,
        status_accounts: status_accounts(config)?,
        standby_metrics: standby_metrics(config)
            .map_err(|reason| format!("[console] standby_metrics: {reason}"))?,
        tokens: tokens::open(&config.token)?,
        journal: config
            .backup
            .as_ref()
            .map_or(Ok(None), |table| table.journal())?,
        accepted_conditions: config.health.accepted(),
        serving_standby: config
            .standby
            .as_ref()
            .map_or(Ok(None), |table| table.open())?,
        machine: Some(Machine {
            id: std::fs::read("/etc/machine-id").ok(),
            boot_id: crate::config::cluster::identity::boot_id()?,
        }),
        enforces_fips_mode: config.enforce_fips_mode,
        development: None,
    })
}

fn status_accounts(config: &Config) -> Result<Arc<[AccountId]>, BoxError> {
    let listed = config
        .console
        .iter()
        .flat_map(|table| &table.status_accounts);
    let accounts: Result<_, _> = listed.map(|text| account_id(text)).collect();
    accounts.map_err(|reason| format!("[console] status_accounts: {reason}").into())
}

fn standby_metrics(config: &Config) -> Result<Arc<[Endpoint]>, BoxError> {
    let tables = config.console.iter();
    let mut endpoints = Vec::new();
    for url in tables.flat_map(|table| &table.standby_metrics) {
        let endpoint = Endpoint::new(input::url(url)?, None)?;
        if !endpoint.uri().path().ends_with("/metrics") || endpoint.authority().contains('@') {
            return Err("expected a URL such as http://standby.example.com:4600/metrics".into());
        }
        endpoints.push(endpoint);
    }
    Ok(endpoints.into())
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
