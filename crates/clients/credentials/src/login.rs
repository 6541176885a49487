//! A person's session from single sign-on. It is bound to the endpoint that issued it, and saved in
//! a file that only its owner can read. `login.json` has the latest session, and each other server's
//! has a file of its own.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde_json::{Value, json};
use strongroom_base::{Env, FileFault, Secret, hex, input, saved};
use strongroom_crypto::digest::sha256;

use crate::{BoxError, platform};

const FILE_BYTES_MAX: u64 = 64 * 1024;
const FILE_NAME: &str = "login.json";
const EARLIER_PREFIX: &str = "login-";
/// The most sessions besides the latest. The oldest are forgotten first.
const EARLIER_MAX: usize = 32;
const VERSION: u64 = 1;

/// The session of a role.
pub struct Login {
    pub endpoint: String,
    pub region: String,
    /// The absolute path of the certificates that were trusted for the endpoint.
    pub ca: Option<String>,
    pub arn: String,
    pub access_key_id: String,
    pub secret_access_key: Secret<String>,
    pub session_token: Secret<String>,
    pub expiration: Timestamp,
}

impl Login {
    /// Reads the session of `endpoint`, or else the latest one. It may have expired.
    pub fn load(endpoint: Option<&str>) -> Result<Option<Self>, BoxError> {
        let Ok(folder) = platform::cache_folder() else {
            return Ok(None);
        };
        let latest = Self::read(&folder.join(FILE_NAME));
        match (endpoint, &latest) {
            (Some(url), Ok(Some(login))) if login.is_for(url) => latest,
            (Some(url), _) => match Self::read(&earlier_file(&folder, url))? {
                None => latest,
                earlier => Ok(earlier),
            },
            (None, _) => latest,
        }
    }

    fn read(path: &Path) -> Result<Option<Self>, BoxError> {
        let file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(FileFault::unreadable(path, &error).into()),
        };
        let unusable = |reason: &str| -> BoxError {
            format!("{} {reason}; run `strongroom login` again", path.display()).into()
        };
        if !platform::is_private(&file)? {
            return Err(unusable("is accessible to other users"));
        }
        let content = saved::read(file, FILE_BYTES_MAX);
        let content = content.map_err(|error| FileFault::unreadable(path, &error))?;
        let login = Self::parse(content.expose()).ok_or_else(|| unusable("is damaged"))?;
        Ok(Some(login))
    }

    /// Makes this the latest session, and keeps those of other servers.
    pub fn save(&self) -> Result<(), BoxError> {
        let folder = platform::cache_folder()?;
        let latest = folder.join(FILE_NAME);
        if let Ok(Some(other)) = Self::read(&latest)
            && !other.is_for(&self.endpoint)
        {
            other.write(&folder, &earlier_file(&folder, &other.endpoint))?;
        }
        self.write(&folder, &latest)?;
        remove(&earlier_file(&folder, &self.endpoint))?;
        for file in earlier_files(&folder).iter().skip(EARLIER_MAX) {
            remove(file)?;
        }
        Ok(())
    }

    fn write(&self, folder: &Path, path: &Path) -> Result<(), BoxError> {
        let content = json!({
            "Version": VERSION,
            "Endpoint": self.endpoint,
            "Region": self.region,
            "Ca": self.ca,
            "Arn": self.arn,
            "Credentials": self.process_credentials(),
        });
        let write = || -> std::io::Result<()> {
            platform::create_private_folder(folder)?;
            let mut file = platform::private_draft(path)?;
            file.write_all(content.to_string().as_bytes())?;
            file.replace()
        };
        write().map_err(|error| {
            format!("cannot save the login in {}: {error}", folder.display()).into()
        })
    }

    /// Deletes the session of `endpoint`, or else all, and returns whether there was one. No other
    /// session becomes the latest, so no command moves to another server.
    pub fn delete(endpoint: Option<&str>) -> Result<bool, BoxError> {
        let folder = platform::cache_folder()?;
        let latest = folder.join(FILE_NAME);
        let mut files = match endpoint {
            Some(url) => vec![earlier_file(&folder, url)],
            None => earlier_files(&folder),
        };
        let is_other = |url| matches!(Self::read(&latest), Ok(Some(login)) if !login.is_for(url));
        if !endpoint.is_some_and(is_other) {
            files.push(latest);
        }
        files
            .iter()
            .try_fold(false, |found, file| Ok(remove(file)? || found))
    }

    /// Returns whether `endpoint` is the one that issued the session.
    pub fn is_for(&self, endpoint: &str) -> bool {
        normalized(endpoint) == self.endpoint
    }

    /// Fails if the session has expired.
    pub fn check_expiration(&self) -> Result<(), BoxError> {
        if Env::system().clock.now().seconds() < self.expiration.as_second() {
            return Ok(());
        }
        let (endpoint, time) = (&self.endpoint, self.expiration);
        Err(format!("your login to {endpoint} expired at {time}; run `strongroom login`, or `strongroom logout` to forget it").into())
    }

    /// Returns the output of a `credential_process` (AWS SDKs and Tools Reference Guide, "Process
    /// credential provider").
    pub fn process_credentials(&self) -> Value {
        json!({
            "Version": 1,
            "AccessKeyId": self.access_key_id,
            "SecretAccessKey": self.secret_access_key.expose(),
            "SessionToken": self.session_token.expose(),
            "Expiration": self.expiration.to_string(),
        })
    }

    fn parse(content: &[u8]) -> Option<Self> {
        let saved: Value = serde_json::from_slice(content).ok()?;
        if saved.get("Version")?.as_u64()? != VERSION {
            return None;
        }
        let text = |pointer: &str| saved.pointer(pointer)?.as_str().map(str::to_owned);
        Some(Self {
            endpoint: text("/Endpoint")?,
            region: text("/Region")?,
            ca: text("/Ca"),
            arn: text("/Arn")?,
            access_key_id: text("/Credentials/AccessKeyId")?,
            secret_access_key: Secret::new(text("/Credentials/SecretAccessKey")?),
            session_token: Secret::new(text("/Credentials/SessionToken")?),
            expiration: text("/Credentials/Expiration")?.parse().ok()?,
        })
    }
}

fn normalized(endpoint: &str) -> &str {
    input::trim(endpoint).trim_end_matches('/')
}

fn earlier_file(folder: &Path, endpoint: &str) -> PathBuf {
    let digest = hex::encode(&sha256(&[normalized(endpoint).as_bytes()]));
    folder.join(format!("{EARLIER_PREFIX}{digest:.32}.json"))
}

/// Returns the files of the sessions besides the latest, newest first.
fn earlier_files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let sessions = entries.filter(|entry| {
        entry
            .file_name()
            .to_string_lossy()
            .starts_with(EARLIER_PREFIX)
    });
    let mut files = Vec::from_iter(sessions.map(|entry| entry.path()));
    files.sort_by_cached_key(|file| file.metadata().and_then(|found| found.modified()).ok());
    files.reverse();
    files
}

/// Returns whether the file existed.
fn remove(path: &Path) -> Result<bool, BoxError> {
    match fs::remove_file(path) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(format!("cannot delete {}: {error}", path.display()).into()),
    }
}
