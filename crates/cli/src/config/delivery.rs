//! Where the audit log is delivered to, as the configuration says it. Secrets come from files alone.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use strongroom_base::mounts::MountGuard;
use strongroom_base::{Env, FileFault, Secret, input, saved};
use strongroom_service_cloudtrail::delivery::Delivery;
use strongroom_service_cloudtrail::delivery::folder::FolderSink;
use strongroom_service_cloudtrail::delivery::s3::{S3Options, S3Sink};
use strongroom_service_cloudtrail::delivery::sink::Sink;
use strongroom_service_cloudtrail::delivery::syslog::{SyslogAddress, SyslogSink};

use crate::BoxError;
use crate::config::paths::{place_file, place_folder};
use crate::input::{fields, url};

/// The longest access key id or secret access key, in bytes.
const SECRET_BYTES_MAX: u64 = 4 * 1024;
/// The longest interval of files or digests, in seconds.
const INTERVAL_SECONDS_MAX: u64 = 24 * 60 * 60;
const S3_TABLE: &str = "[delivery.s3]";
/// Names the file that remembers the disk of the folder.
pub(crate) const MOUNT_RECORD: &str = "delivery";

/// The table `[delivery]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Configured {
    /// The folder that files of trails are put into; relative to the configuration file.
    pub(crate) folder: Option<PathBuf>,
    /// The S3 endpoint that files of trails are put to.
    pub(crate) s3: Option<S3>,
    /// The syslog receiver that every event is sent to.
    pub(crate) syslog: Option<Syslog>,
    /// How often files are delivered.
    pub(crate) interval_seconds: Option<u64>,
    /// The period of a digest: an hour, but in tests.
    pub(crate) digest_seconds: Option<u64>,
}

/// The tables `[delivery.s3]` and `[backup.s3]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct S3 {
    /// `https://host` or `http://host:port`.
    endpoint: String,
    /// The Region of signatures.
    #[serde(deserialize_with = "fields::trimmed")]
    region: String,
    access_key_id_file: PathBuf,
    secret_access_key_file: PathBuf,
    /// PEM certificates to be trusted instead of the system's.
    pub(crate) ca: Option<PathBuf>,
}

/// The table `[delivery.syslog]`: one of the two.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Syslog {
    /// `host:port`.
    address: Option<String>,
    /// The path of a Unix socket.
    socket: Option<PathBuf>,
}

impl Configured {
    /// Files of trails into `folder`, and nothing else.
    pub(crate) fn into_folder(folder: &Path) -> Self {
        Self {
            folder: Some(folder.to_owned()),
            s3: None,
            syslog: None,
            interval_seconds: None,
            digest_seconds: None,
        }
    }

    /// Makes relative paths relative to `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        if let Some(s3) = &mut self.s3 {
            s3.place(folder, S3_TABLE)?;
        }
        if let Some(socket) = self
            .syslog
            .as_mut()
            .and_then(|syslog| syslog.socket.as_mut())
        {
            place_file(folder, "[delivery.syslog] socket", socket)?;
        }
        if let Some(path) = &mut self.folder {
            place_folder(folder, "[delivery] folder", path)?;
        }
        Ok(())
    }

    /// Opens what is configured; nothing is sent yet.
    pub(crate) fn open(&self, env: &Env, usual: Duration) -> Result<Arc<Delivery>, BoxError> {
        let folder = self.folder.as_deref().map(open_folder).transpose()?;
        self.open_with(env, usual, folder)
    }

    /// Returns the sink of the folder for the server in `data`, without touching either.
    pub(crate) fn guarded_folder(&self, data: &Path) -> Option<FolderSink> {
        let folder = self.folder.as_deref()?;
        let guard = MountGuard::new(folder, data, MOUNT_RECORD);
        Some(FolderSink::guarded(folder, guard))
    }

    /// As [`Self::open`], with the sink of the configured folder.
    pub(crate) fn open_with(
        &self,
        env: &Env,
        usual: Duration,
        folder: Option<FolderSink>,
    ) -> Result<Arc<Delivery>, BoxError> {
        let sink: Option<Arc<dyn Sink>> = match (folder, &self.s3) {
            (Some(_), Some(_)) => {
                return Err("[delivery]: set either a folder or an S3 endpoint, not both".into());
            }
            (Some(folder), None) => Some(Arc::new(folder)),
            (None, Some(s3)) => Some(open_s3(s3, env)?),
            (None, None) => None,
        };
        Ok(Arc::new(Delivery {
            sink,
            syslog: self.syslog.as_ref().map(open_syslog).transpose()?,
            interval: interval(self.interval_seconds, usual)?,
            digest_interval: interval(
                self.digest_seconds,
                strongroom_service_cloudtrail::delivery::DIGEST_INTERVAL,
            )?,
        }))
    }
}

fn interval(seconds: Option<u64>, usual: Duration) -> Result<Duration, BoxError> {
    match seconds {
        None => Ok(usual),
        Some(seconds @ 1..=INTERVAL_SECONDS_MAX) => Ok(Duration::from_secs(seconds)),
        Some(_) => Err(format!(
            "[delivery]: an interval must be 1 to {INTERVAL_SECONDS_MAX} seconds"
        )
        .into()),
    }
}

fn open_folder(folder: &Path) -> Result<FolderSink, BoxError> {
    let opened = FolderSink::open(folder);
    let fault = |error| format!("the delivery folder {}: {error}", folder.display());
    Ok(opened.map_err(fault)?)
}

fn open_s3(s3: &S3, env: &Env) -> Result<Arc<dyn Sink>, BoxError> {
    let sink = S3Sink::new(s3.options(env, S3_TABLE)?);
    let sink = sink.map_err(|error| format!("{S3_TABLE} endpoint: {error}"))?;
    Ok(Arc::new(sink))
}

impl S3 {
    /// Resolves the paths of the table called `table` relative to `folder`.
    pub(crate) fn place(&mut self, folder: &Path, table: &str) -> Result<(), BoxError> {
        place_file(folder, "access_key_id_file", &mut self.access_key_id_file)?;
        place_file(
            folder,
            "secret_access_key_file",
            &mut self.secret_access_key_file,
        )?;
        match &mut self.ca {
            Some(ca) => place_file(folder, &format!("{table} ca"), ca),
            None => Ok(()),
        }
    }

    /// Reads the files that the table called `table` names.
    pub(crate) fn options(&self, env: &Env, table: &str) -> Result<S3Options, BoxError> {
        let endpoint = url(&self.endpoint);
        let access_key_id = read_secret(
            &self.access_key_id_file,
            "the file named by access_key_id_file",
        )?;
        if !access_key_id
            .expose()
            .bytes()
            .all(|byte| byte.is_ascii_graphic())
        {
            let reason = "an access key ID must not contain white space";
            return Err(FileFault::new(&self.access_key_id_file, reason).into());
        }
        let secret_access_key = read_secret(
            &self.secret_access_key_file,
            "the file named by secret_access_key_file",
        )?;
        Ok(S3Options {
            endpoint: endpoint.map_err(|error| format!("{table} endpoint: {error}"))?,
            region: self.region.clone(),
            access_key_id: access_key_id.expose().clone(),
            secret_access_key: Secret::new(secret_access_key.expose().clone().into_bytes()),
            trusted: self
                .ca
                .as_deref()
                .map(strongroom_http_client::roots)
                .transpose()?,
            clock: Arc::clone(&env.clock),
        })
    }
}

/// The line in a file, which `setting` names, but for the white space around it.
pub(crate) fn read_secret(path: &Path, setting: &'static str) -> Result<Secret<String>, FileFault> {
    let file = File::open(path).map_err(|error| FileFault::unopened(setting, path, &error))?;
    let read = saved::read_text(file, SECRET_BYTES_MAX);
    let read = read.map_err(|error| FileFault::unreadable(path, &error))?;
    let text = input::trim(read.expose());
    if text.is_empty() {
        return Err(FileFault::new(path, "the file is empty"));
    }
    if text.contains(char::is_control) {
        return Err(FileFault::new(path, "the file has more than one line"));
    }
    Ok(Secret::new(text.to_owned()))
}

fn open_syslog(syslog: &Syslog) -> Result<SyslogSink, BoxError> {
    let address = match (&syslog.address, &syslog.socket) {
        (Some(address), None) => {
            let invalid = |expected| format!("[delivery.syslog] address: expected {expected}");
            SyslogAddress::Tcp(input::address::remote(address, None).map_err(invalid)?)
        }
        (None, Some(socket)) => SyslogAddress::Unix(socket.clone()),
        _ => return Err("[delivery.syslog]: set either an address or a socket".into()),
    };
    let uname = rustix::system::uname();
    let host_name = uname.nodename().to_string_lossy().into_owned();
    Ok(SyslogSink::new(address, &host_name))
}
