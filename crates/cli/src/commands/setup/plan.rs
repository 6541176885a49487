//! Where setup puts things, and the settings that it chooses.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use strongroom_admin::socket::socket_path;
use strongroom_base::Secret;
use strongroom_core::unsealed::Receiver;

use super::arguments::Arguments;
use crate::admin_env::CONFIG_FILE;
use crate::config::backup_schedule::normalize;
use crate::config::delivery::read_secret;
use crate::config::documents;
use crate::config::webhooks::{receiver, template_for};
use crate::owner::Owner;
use crate::{BoxError, config, operator, ports};

pub(super) const PACKAGE_FOLDER: &str = "/etc/strongroom";
/// The packaged configuration, after setup has written its own.
pub(super) const ORIGINAL_FILE: &str = "strongroom.toml.orig";
pub(super) const CHAIN_FILE: &str = "server.pem";
pub(super) const KEY_FILE: &str = "server.key";
pub(super) const WEBHOOK_FILE: &str = "webhook.url";
pub(super) const WEBHOOK_TOKEN_FILE: &str = "webhook.token";
pub(super) const TPM_DEVICE: &str = "/dev/tpmrm0";
pub(super) const LISTEN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 4599);
/// Lower ports need a capability.
pub(super) const UNPRIVILEGED_PORT_MIN: u16 = 1024;
/// Besides the server's own folder, the systemd unit allows writing only here.
pub(super) const UNIT_BACKUP_FOLDER: &str = "/var/backups/strongroom";

/// `ProtectHome` and `PrivateTmp` hide these, even with `ReadWritePaths`.
const UNIT_HIDDEN: [&str; 5] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp"];
const PACKAGED: &str = include_str!("../../../../../packaging/strongroom.toml");
const PACKAGED_BYTES_MAX: u64 = 64 * 1024;
/// How far from the API's port a free one is looked for.
const PORT_DISTANCE_MAX: u16 = 100;

/// The folders of a new server.
pub(super) struct Layout {
    pub(super) folder: PathBuf,
    pub(super) data: PathBuf,
    /// Whether `folder` has the package's configuration, so that systemd runs the server.
    pub(super) is_packaged: bool,
    pub(super) owner: Owner,
}

/// The settings of a new server.
pub(super) struct Plan {
    pub(super) layout: Layout,
    /// The host that `admin.env` names.
    pub(super) host: String,
    pub(super) listen: SocketAddr,
    pub(super) console: SocketAddr,
    pub(super) metrics: SocketAddr,
    pub(super) backups: PathBuf,
    pub(super) creates_certificate: bool,
    pub(super) has_shares: bool,
    pub(super) auto_unseal: bool,
    pub(super) tpm: Option<PathBuf>,
    pub(super) webhook: Option<Webhook>,
}

pub(super) struct Webhook {
    /// The line with the template or format for its URL, or nothing for a mail server.
    pub(super) body: String,
    pub(super) token: Option<Secret<String>>,
}

impl Layout {
    /// Fails if `folder` or its data folder already belongs to a server.
    pub(super) fn find(folder: PathBuf) -> Result<Self, BoxError> {
        let file = folder.join(CONFIG_FILE);
        let is_packaged = has_packaged_settings(&file);
        if !is_packaged && exists(&file) {
            return Err(format!(
                "{} already exists, and setup overwrites nothing; choose another --folder, or start \
                 that server with `{}`",
                file.display(),
                operator::command("serve", &file)
            )
            .into());
        }
        let data = match is_packaged {
            true => absolute(&config::read(&file)?.data)?,
            false => folder.join("data"),
        };
        let is_used = match data.read_dir() {
            Ok(mut entries) => entries.next().is_some(),
            Err(error) if error.kind() == ErrorKind::NotFound => false,
            Err(error) => return Err(format!("{}: {error}", data.display()).into()),
        };
        if is_used {
            return Err(format!(
                "{} is not empty, and may hold the keys of a server; keep using that server, or \
                 choose another --folder",
                data.display()
            )
            .into());
        }
        socket_path(&data).map_err(|error| format!("{error}; choose a shorter --folder"))?;
        Ok(Self {
            owner: Owner::of(&data)?,
            folder,
            data,
            is_packaged,
        })
    }

    pub(super) fn default_backups(&self) -> PathBuf {
        self.data.with_file_name("backups")
    }

    /// Returns whether `backups` would be on the disk of the data. Neither folder need exist yet.
    pub(super) fn shares_disk(&self, backups: &Path) -> bool {
        let existing = |path: &Path| {
            path.ancestors()
                .find(|folder| folder.exists())
                .map(Path::to_path_buf)
        };
        let folders = existing(backups).zip(existing(&self.data));
        folders.is_some_and(|(backups, data)| strongroom_backup::shares_disk(&backups, &data))
    }

    fn check_backups(&self, backups: &Path) -> Result<(), BoxError> {
        let normal = normalize(backups)?;
        if normal.starts_with(normalize(&self.data)?) {
            return Err("--backup-folder is inside the data folder; choose another".into());
        }
        if normal == normalize(&self.folder)? {
            return Err("--backup-folder would hold the server's secrets; choose another".into());
        }
        let is_hidden = UNIT_HIDDEN.iter().any(|folder| normal.starts_with(folder));
        if self.is_packaged && is_hidden && backups != self.default_backups() {
            return Err(format!(
                "the systemd unit hides home and temporary folders from the server; choose another \
                 --backup-folder, such as {UNIT_BACKUP_FOLDER}"
            )
            .into());
        }
        Ok(())
    }
}

impl Plan {
    /// Fills in the defaults, and checks that the addresses are free.
    pub(super) fn new(arguments: &Arguments, layout: Layout) -> Result<Self, BoxError> {
        let name = arguments.names.first();
        let name = name.ok_or("pass --name HOST, the host name or IP address that clients use")?;
        let [listen, console, metrics] = addresses(arguments)?;
        let backups = arguments.backup_folder.as_deref().map(absolute);
        let backups = backups.unwrap_or_else(|| Ok(layout.default_backups()))?;
        layout.check_backups(&backups)?;
        let creates_certificate = arguments.certificate.is_none();
        // Other names rarely resolve to a loopback address, which the new certificate covers.
        let needs_address = creates_certificate && listen.ip().is_loopback() && name != "localhost";
        let device = arguments.tpm_device.as_deref();
        let device = absolute(device.unwrap_or(Path::new(TPM_DEVICE)))?;
        Ok(Self {
            layout,
            host: match needs_address {
                true => listen.ip().to_string(),
                false => name.clone(),
            },
            listen,
            console,
            metrics,
            backups,
            creates_certificate,
            has_shares: arguments.threshold.is_some(),
            auto_unseal: arguments.auto_unseal,
            tpm: arguments.tpm.then_some(device),
            webhook: arguments
                .webhook
                .as_deref()
                .map(|url| webhook(url, arguments.webhook_token_file.as_deref()))
                .transpose()?,
        })
    }
}

/// Returns whether `file` sets only what the package does, apart from the place of the data.
pub(super) fn has_packaged_settings(file: &Path) -> bool {
    let settings = |text: &str| {
        let mut table: toml::Table = text.parse().ok()?;
        table.remove("data")?;
        Some(table)
    };
    // A link belongs to whatever manages this machine's configuration.
    let is_file = file.symlink_metadata().is_ok_and(|found| found.is_file());
    let text = is_file.then(|| documents::read_text(file, PACKAGED_BYTES_MAX).ok());
    let found = text.flatten().and_then(|text| settings(&text));
    found
        .zip(settings(PACKAGED))
        .is_some_and(|(found, mut packaged)| {
            // An upgrade keeps the file of an earlier package, which lacks these settings.
            for table in ["enforce_fips_mode", "backup", "audit"] {
                if !found.contains_key(table) {
                    packaged.remove(table);
                }
            }
            found == packaged
        })
}

/// Returns whether anything has this name, even a dangling link.
pub(super) fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Returns an absolute path that can be written into a configuration.
pub(super) fn absolute(path: &Path) -> Result<PathBuf, BoxError> {
    let path = strongroom_base::input::path::expand(Path::new(""), path)?;
    let path: PathBuf = std::path::absolute(path)?.components().collect();
    match path.to_str() {
        Some(text) if !text.contains(char::is_control) => Ok(path),
        _ => Err("a path must be UTF-8 text without control characters".into()),
    }
}

fn webhook(url: &str, token_file: Option<&Path>) -> Result<Webhook, BoxError> {
    let token = token_file.map(|file| read_secret(file, "--webhook-token-file"));
    let token = token.transpose()?;
    let mut copy = token
        .as_ref()
        .map(|token| Secret::new(token.expose().clone()));
    let receiver = receiver(url, None, &mut copy).map_err(|error| format!("--webhook: {error}"))?;
    let body = match receiver {
        Receiver::Mail(_) => String::new(),
        Receiver::Http(endpoint, target) => match template_for(&endpoint, &target) {
            Some("pagerduty") if token.is_none() => {
                return Err("--webhook: PagerDuty needs its integration key; pass --webhook-token-file FILE".into());
            }
            Some(name) => format!("template = \"{name}\"\n"),
            None => "format = \"raw\"\n".to_owned(),
        },
    };
    Ok(Webhook { body, token })
}

/// Returns the addresses of the API, the console and metrics.
fn addresses(arguments: &Arguments) -> Result<[SocketAddr; 3], BoxError> {
    let listen = arguments.listen.unwrap_or(LISTEN);
    // All listeners stay open until the end, so that no two get the same port.
    let _api = bind("--listen", listen)?;
    let console = arguments.console.map(|it| bind("--console", it));
    let metrics = arguments.metrics.map(|it| bind("--metrics", it));
    let base = match listen.port() {
        ..UNPRIVILEGED_PORT_MIN => LISTEN.port(),
        port => port,
    };
    let below = (1..=PORT_DISTANCE_MAX).filter_map(|distance| base.checked_sub(distance));
    let above = (1..=PORT_DISTANCE_MAX).filter_map(|distance| base.checked_add(distance));
    let console = console.unwrap_or_else(|| bind_first("--console", listen.ip(), below))?;
    let loopback = IpAddr::V4(Ipv4Addr::LOCALHOST);
    let metrics = metrics.unwrap_or_else(|| bind_first("--metrics", loopback, above))?;
    Ok([listen, console.local_addr()?, metrics.local_addr()?])
}

fn bind(option: &str, address: SocketAddr) -> Result<TcpListener, BoxError> {
    if address.port() == 0 {
        return Err(format!("{option} needs a fixed port, not 0").into());
    }
    let bound = TcpListener::bind(address);
    bound.map_err(|error| format!("{option}: {}", ports::explain(address, &error)).into())
}

fn bind_first(
    option: &str,
    ip: IpAddr,
    candidates: impl Iterator<Item = u16>,
) -> Result<TcpListener, BoxError> {
    let mut allowed = candidates.filter(|port| *port >= UNPRIVILEGED_PORT_MIN);
    let free = allowed.find_map(|port| TcpListener::bind((ip, port)).ok());
    free.ok_or_else(|| format!("no port near that of the API is free; pass {option} ADDR").into())
}
