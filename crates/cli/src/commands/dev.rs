//! `strongroom dev`: everything at once, for development. The root key is sealed by a file beside the
//! data, so whoever has the data folder has every key.

mod tls;

use std::io::{BufWriter, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strongroom_admin::socket;
use strongroom_aws::s3::PRINCIPAL;
use strongroom_backup::DEV_KEY_FILE;
use strongroom_base::{Env, Secret};
use strongroom_core::audit::log::AuditOptions;
use strongroom_core::key_process::Program;
use strongroom_core::state::AccountRule;
use strongroom_core::threads::extensions::Extensions;
use strongroom_core::threads::workers::Threads;
use strongroom_core::unsealed::Settings;
use strongroom_server::development::Development;
use strongroom_server::http::cors::AllowedOrigins;
use strongroom_server::http::places::CONNECTIONS_MAX;
use strongroom_server::http::{Gateway, VaultLogins};
use strongroom_server::server::tamper::TamperOptions;
use strongroom_server::server::tls_review::CA_FILE;
use strongroom_server::server::{Options, Unsealing, renewal};
use strongroom_service_cloudtrail::delivery::{Delivery, INTERVAL_IN_DEVELOPMENT};
use strongroom_store::{Folder, Kind};
use tracing::Level;

use crate::base_url::endpoint;
use crate::config::delivery::Configured;
use crate::config::forward_proxy::ProxyArguments;
use crate::config::identity_provider::sign_in_of;
use crate::config::key_sets::KeySets;
use crate::config::retention::RetentionArguments;
use crate::config::{rotation_functions, tokens, webhooks, xks_endpoints};
use crate::ephemeral::EphemeralData;
use crate::kmip_process::{self, KmipProcess};
use crate::operator::quoted;
use crate::output::Standard;
use crate::s3_process::{S3Process, Sockets};
use crate::server::Addresses;
use crate::settings_file::{Ca, SettingsFile};
use crate::{BoxError, config, console, data_folder, input, ownership, pkcs11, seed, server};

pub(crate) const KEY_FILE: &str = DEV_KEY_FILE;
const ENV_FILE: &str = "aws.env";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The data folder, which persists across restarts
    #[arg(long, value_name = "DIR", default_value = "strongroom-data")]
    data: PathBuf,
    /// The address to listen on; port 0 selects a free port
    #[arg(long, value_name = "ADDR", default_value_t = config::default_listen(), value_parser = input::listen)]
    listen: SocketAddr,
    #[command(flatten)]
    tls: tls::TlsArguments,
    /// Use a temporary data folder, in memory if possible, and delete it on exit
    #[arg(long, conflicts_with = "data")]
    ephemeral: bool,
    #[command(flatten)]
    seed: seed::SeedArguments,
    /// Print only one line of JSON on standard output, when the server is ready
    #[arg(long)]
    json: bool,
    /// Print only errors, and the line of --json
    #[arg(long, short)]
    quiet: bool,
    /// Trust the enclave root certificates in this PEM file instead of AWS's
    #[arg(long, value_name = "FILE")]
    attestation_roots: Option<PathBuf>,
    /// Accept tokens from the OpenID Connect providers in this TOML file of [[oidc]] tables
    #[arg(long, value_name = "FILE")]
    oidc: Option<PathBuf>,
    /// Delay each response until its audit record is durable
    #[arg(long)]
    strict_audit: bool,
    #[command(flatten)]
    retention: RetentionArguments,
    /// Refuse to start unless all keys fit in secret memory, which root cannot read
    #[arg(long)]
    require_secret_memory: bool,
    /// Open a socket for a service such as s3.amazonaws.com, relative to the data folder; may be
    /// repeated
    #[arg(long, value_name = "PRINCIPAL=PATH", value_parser = service)]
    service: Vec<(String, PathBuf)>,
    /// Deliver the files of CloudTrail trails to this folder every five seconds
    #[arg(long, value_name = "DIR")]
    delivery: Option<PathBuf>,
    /// Deliver the audit log as set by the [delivery] table of this TOML file
    #[arg(long, value_name = "FILE", hide = true, conflicts_with = "delivery")]
    delivery_config: Option<PathBuf>,
    #[command(flatten)]
    backup: crate::config::backup_schedule::BackupArguments,
    /// Serve metrics, health and readiness at this address, without authentication
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    metrics: Option<SocketAddr>,
    /// Serve Vault's API at this address
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    vault: Option<SocketAddr>,
    #[command(flatten)]
    pki: crate::config::pki_listeners::Listen,
    #[command(flatten)]
    disks: crate::config::disk_listener::Listen,
    #[command(flatten)]
    console: console::ConsoleArguments,
    /// Serve as an XKS proxy for AWS KMS, as set by the [xks_proxy] table of this TOML file
    #[arg(long, value_name = "FILE")]
    xks_proxy: Option<PathBuf>,
    #[command(flatten)]
    rotation: rotation_functions::RotationArguments,
    /// Add a webhook for alarms, by SNS topic ARN and URL; may be repeated
    #[arg(long, value_name = "ARN=URL", value_parser = webhooks::Webhook::parse_option)]
    webhook: Vec<webhooks::Webhook>,
    #[command(flatten)]
    xks: xks_endpoints::XksArguments,
    /// Allow custom key stores to use the strongroom-token at this socket, under this cluster ID;
    /// may be repeated
    #[arg(long, value_name = "CLUSTER_ID=SOCKET", value_parser = tokens::Token::parse_option)]
    token: Vec<tokens::Token>,
    #[command(flatten)]
    proxy: ProxyArguments,
    /// Inject faults and apply quotas from this TOML file (docs/reference/faults.md)
    #[arg(long, value_name = "FILE")]
    faults: Option<PathBuf>,
    /// Start the clock for deletion, expiry and rotation at this time, such as 2030-01-31T00:00:00Z
    #[arg(long, value_name = "TIME")]
    now: Option<String>,
    /// The log format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    log_format: server::LogFormat,
}

fn service(text: &str) -> Result<(String, PathBuf), String> {
    let (principal, path) = text.split_once('=').ok_or("expected PRINCIPAL=PATH")?;
    let path = input::identifier(path)?;
    let path = strongroom_base::input::path::expand(Path::new(""), Path::new(&path))?;
    Ok((input::identifier(principal)?, path))
}

/// The line that `--json` prints. New members come last, for scripts that read URLs by position.
#[derive(serde::Serialize)]
struct Ready<'a> {
    endpoint: String,
    env: &'a Path,
    #[serde(skip_serializing_if = "Option::is_none")]
    metrics: Option<String>,
    #[serde(flatten)]
    others: serde_json::Map<String, serde_json::Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ca: Option<&'a Path>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    server::forbid_dumps()?;
    let level = if arguments.quiet {
        Level::ERROR
    } else {
        Level::INFO
    };
    server::start_logging(arguments.log_format, level);
    arguments.proxy.apply()?;
    let env = Env::system();
    if !arguments.ephemeral {
        return server::block_on(start(arguments, env, &arguments.data));
    }
    // Dropped, and with it the data, when the server has ended in whatever way.
    let data = EphemeralData::choose(&env);
    server::block_on(start(arguments, env, data.path()))
}

async fn start(arguments: &Arguments, env: Env, data: &Path) -> Result<(), BoxError> {
    let attestation_roots = server::attestation_roots(arguments.attestation_roots.as_deref())?;
    let providers = config::read_identity_providers(arguments.oidc.as_deref())?;
    let sign_in = sign_in_of(&providers)?;
    let identity_providers = KeySets::read(providers)?.providers()?;
    let faults = arguments.faults.as_deref().map(config::read_faults);
    let (faults, now) = (faults.transpose()?, arguments.now.as_deref());
    let development = Development::new(&env, faults.as_ref(), now)?;
    let development = development.with_seed(seed::read(&arguments.seed)?);
    let sections = Extensions::default().with(arguments.rotation.open()?);
    let console = arguments.console.listen()?;
    let xks_proxy = arguments.xks_proxy.as_deref();
    let xks_proxy = xks_proxy.map(|path| config::read_xks_proxy(path)?.open());
    let (xks_proxy, renewals) = xks_proxy.transpose()?.unzip();
    let webhooks = webhooks::open(&arguments.webhook)?;
    let sections = sections.with(arguments.xks.open()?);
    let tokens = tokens::open(&arguments.token)?;
    let backups = arguments.backup.open(data)?;
    check_encoding(arguments, data)?;
    // Rejects a path that is too long before the folder is created.
    socket::socket_path(data)?;
    ownership::warn_if_foreign(data);
    let folder = Folder::open_or_create(data, Kind::Dev);
    let folder = folder.map_err(|error| data_folder::explain(data, &error))?;
    let key = key_file(&folder, &env)?;
    let addresses = [
        Some(arguments.listen),
        arguments.vault,
        arguments.pki.acme,
        arguments.tls.kmip,
        console.as_ref().and_then(|console| console.address),
    ];
    let addresses = addresses.iter().flatten().map(SocketAddr::ip);
    let (tls, ca) = arguments.tls.open(&env, &folder, addresses)?.unzip();
    let delivery = delivery(arguments, &env)?;
    let threads = Threads::for_processors()?;
    let sockets = Sockets::choose(data)?;
    let hsm_socket = sockets.hsm();
    let hosting = pkcs11::hosting(sockets.hsms(), hsm_socket.clone());
    let mut services = services(arguments, data, &sockets);
    let mut kmip = None;
    if let Some(address) = arguments.tls.kmip {
        services.push((kmip_process::PRINCIPAL.to_owned(), sockets.kmip()));
        let process = KmipProcess {
            address,
            service: sockets.kmip(),
            certificate: data.join(tls::CHAIN_FILE),
            key: data.join(tls::KEY_FILE),
            log_format: arguments.log_format,
            is_quiet: arguments.quiet,
        };
        kmip = Some(process.start().await?);
    }
    let options = Options {
        backups,
        env,
        settings: Settings {
            accounts: AccountRule::Every,
            attestation_roots,
            identity_providers: Arc::new(identity_providers.into()),
            services: services.iter().map(|(name, _)| name.clone()).collect(),
            strictness: arguments.strict_audit.into(),
            quotas: None,
            sections: Arc::new(sections),
            webhooks,
            audit_watcher: None,
            has_crl_listener: false,
            acme_url: None,
            disks_url: None,
            status_accounts: Arc::default(),
            standby_metrics: Arc::default(),
            serving_standby: None,
            tokens,
            enforces_fips_mode: false,
            journal: None,
            // Its keys are disposable, and its key file opens them anyway.
            accepted_conditions: Arc::new([strongroom_health::Condition::NoSecretMemory]),
            machine: None,
            development: Some(Arc::new(development)),
        },
        folder,
        program: Program::itself().with_secret_memory(arguments.require_secret_memory.into()),
        unsealing: Unsealing::Automatic(key),
        audit: AuditOptions::DEVELOPMENT,
        retention: arguments.retention.retention(),
        delivery,
        anchor: None,
        workers: threads.workers(),
        hosting: Some(Arc::new(hosting)),
        node: None,
        tamper: TamperOptions::default(),
    };
    let listen = server::Listen {
        address: arguments.listen,
        tls,
        gateway: gateway(data, &services, sockets),
        services,
        metrics: arguments.metrics,
        vault: arguments.vault,
        vault_logins: VaultLogins {
            account: Some(
                "000000000000"
                    .parse()
                    .map_err(|_| "the default account is invalid")?,
            ),
            ..VaultLogins::default()
        },
        pki: arguments.pki.clone(),
        disks: arguments.disks.clone(),
        console,
        sign_in,
        xks_proxy,
        connections_max: CONNECTIONS_MAX,
        origins: AllowedOrigins::Localhost,
    };
    let stop = server::told_to_end()?;
    server::run(listen, options, stop, |addresses, service| {
        if let Some(renewals) = renewals {
            strongroom_workers::spawn(renewal::watch_files(renewals, service.notices(), None));
        }
        let mut variables = variables(
            &endpoint(arguments.tls.scheme(), addresses.public),
            ca.as_deref(),
        );
        variables.push_str(&arguments.tls.bundle_removal(service.folder())?);
        let path = service.folder().path().join(ENV_FILE);
        service
            .folder()
            .remake_file(ENV_FILE, variables.as_bytes())?;
        pkcs11::write_files(service.folder(), &hsm_socket)?;

        announce(arguments, addresses, &variables, &path, ca.as_deref(), kmip)
    })
    .await
}

/// Reports a data path that is not UTF-8, which neither JSON nor `pkcs11.toml` can represent.
fn check_encoding(arguments: &Arguments, data: &Path) -> Result<(), BoxError> {
    const PROBLEM: &str = "the path of the data folder is not UTF-8; choose another with --data";
    if arguments.json && data.to_str().is_none() {
        return Err(PROBLEM.into());
    }
    if std::path::absolute(data).is_ok_and(|path| path.to_str().is_none()) {
        tracing::warn!("PKCS#11 programs cannot use this server: {PROBLEM}");
    }
    Ok(())
}

/// The services and their sockets: those that were named, and S3.
fn services(arguments: &Arguments, data: &Path, sockets: &Sockets) -> Vec<(String, PathBuf)> {
    let named = arguments.service.iter();
    let named = named.map(|(principal, path)| (principal.clone(), data.join(path)));
    let mut services: Vec<_> = named.collect();
    if !services.iter().any(|(principal, _)| principal == PRINCIPAL) {
        services.push((PRINCIPAL.to_owned(), sockets.service()));
    }
    services
}

/// What serves S3 when somebody asks for it.
fn gateway(
    data: &Path,
    services: &[(String, PathBuf)],
    sockets: Sockets,
) -> Option<Arc<dyn Gateway>> {
    let (_, service) = services
        .iter()
        .find(|(principal, _)| principal == PRINCIPAL)?;
    Some(Arc::new(S3Process::new(data, service.clone(), sockets)))
}

fn delivery(arguments: &Arguments, env: &Env) -> Result<Option<Arc<Delivery>>, BoxError> {
    let configured = match (&arguments.delivery, &arguments.delivery_config) {
        (Some(folder), _) => Configured::into_folder(folder),
        (None, Some(file)) => config::read_delivery(file)?,
        (None, None) => return Ok(None),
    };
    Ok(Some(configured.open(env, INTERVAL_IN_DEVELOPMENT)?))
}

/// The key that seals the root key: made once, kept beside the data.
fn key_file(folder: &Folder, env: &Env) -> Result<Secret<[u8; 32]>, BoxError> {
    if let Some(bytes) = folder.read_file(KEY_FILE, 64)? {
        let bytes = Secret::from(bytes);
        return Secret::from_slice(bytes.expose()).ok_or_else(|| {
            format!("{KEY_FILE} in the data folder is damaged: it must have 32 bytes").into()
        });
    }
    let key = Secret::new(env.random_bytes());
    folder.replace_file(KEY_FILE, key.expose())?;
    Ok(key)
}

/// What a shell needs to know for the stock AWS CLI and SDKs.
fn variables(endpoint: &str, ca: Option<&Path>) -> String {
    let settings = SettingsFile {
        endpoint,
        region: "us-east-1",
        ca: ca.map_or(Ca::System, Ca::File),
        access_key_id: "test",
        secret_access_key: "test",
    };
    settings.script().expose().clone()
}

fn announce(
    arguments: &Arguments,
    addresses: Addresses,
    variables: &str,
    path: &Path,
    ca: Option<&Path>,
    kmip: Option<SocketAddr>,
) -> Result<(), BoxError> {
    let kmip_ca = path.with_file_name(CA_FILE);
    let (address, scheme) = (addresses.public, arguments.tls.scheme());
    let endpoint = |address| endpoint(scheme, address);
    if arguments.quiet && !arguments.json {
        return Ok(());
    }
    let mut out = BufWriter::new(Standard);
    if arguments.json {
        let urls = [
            ("vault", addresses.vault.map(endpoint)),
            ("console", addresses.console.map(endpoint)),
            (
                "xks_proxy",
                addresses.xks_proxy.map(|it| format!("https://{it}")),
            ),
        ];
        let urls = urls.into_iter();
        let mut others: serde_json::Map<_, _> = urls
            .filter_map(|(name, url)| Some((name.to_owned(), url?.into())))
            .collect();
        addresses.pki.add_to(scheme, &mut others);
        if let Some(address) = kmip {
            others.insert("kmip".to_owned(), address.to_string().into());
            others.insert("kmip_ca".to_owned(), serde_json::to_value(&kmip_ca)?);
        }
        let ready = Ready {
            endpoint: endpoint(address),
            env: path,
            metrics: addresses.metrics.map(|it| format!("http://{it}/metrics")),
            others,
            ca,
        };
        writeln!(out, "{}", serde_json::to_string(&ready)?)?;
    } else {
        writeln!(
            out,
            "Strongroom {} for DEVELOPMENT at {}{}{}{}",
            env!("CARGO_PKG_VERSION"),
            endpoint(address),
            server::vault_note(scheme, addresses) + &addresses.pki.note(scheme),
            server::xks_proxy_note(addresses),
            server::metrics_told(addresses)
        )?;
        if let Some(address) = kmip {
            writeln!(
                out,
                "KMIP: {address}; add a client with `strongroom kmip enroll NAME --output DIR --server-ca {}`",
                quoted(&kmip_ca)
            )?;
        }
        if let Some(console) = addresses.console {
            writeln!(out, "Console: {}", endpoint(console))?;
        }
        writeln!(
            out,
            "WARNING: the root key is protected only by {KEY_FILE} in the data folder: anyone who \
             can read the folder has every key."
        )?;
        if arguments.ephemeral {
            writeln!(
                out,
                "Ephemeral mode: the data is deleted when the server stops."
            )?;
        }
        let reachable = std::iter::once(address).chain(addresses.console);
        for address in reachable.filter(|address| !address.ip().is_loopback()) {
            writeln!(
                out,
                "WARNING: anyone who can reach {address} can use every key: the credentials are \
                 test/test."
            )?;
        }
        writeln!(
            out,
            "\nIn another shell (or `. {}`):\n{variables}",
            quoted(path)
        )?;
        writeln!(
            out,
            "For PKCS#11 programs (or `. {}`):\n{}",
            quoted(&path.with_file_name(pkcs11::ENV_FILE)),
            pkcs11::variables(path.parent().unwrap_or(path))?
        )?;
    }
    Ok(out.flush()?)
}
