//! A person's session from single sign-on. It is bound to the endpoint that issued it, and saved in
//! a file that only its owner can read.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};

use jiff::Timestamp;
use serde_json::{Value, json};
use strongroom_base::{Env, FileFault, Secret, input, saved};

use crate::{Failed, platform};

const FILE_BYTES_MAX: u64 = 64 * 1024;
const FILE_NAME: &str = "login.json";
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
    /// Reads the saved session, which may have expired.
    pub fn load() -> Result<Option<Self>, Failed> {
        let Ok(path) = platform::cache_folder().map(|folder| folder.join(FILE_NAME)) else {
            return Ok(None);
        };
        let file = match File::open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(FileFault::unreadable(&path, &error).into()),
        };
        let unusable = |reason: &str| -> Failed {
            format!("{} {reason}; run `strongroom login` again", path.display()).into()
        };
        if !platform::is_private(&file)? {
            return Err(unusable("is accessible to other users"));
        }
        let content = saved::read(file, FILE_BYTES_MAX);
        let content = content.map_err(|error| FileFault::unreadable(&path, &error))?;
        let login = Self::parse(content.expose()).ok_or_else(|| unusable("is damaged"))?;
        Ok(Some(login))
    }

    /// Replaces the saved session atomically.
    pub fn save(&self) -> Result<(), Failed> {
        let folder = platform::cache_folder()?;
        let content = json!({
            "Version": VERSION,
            "Endpoint": self.endpoint,
            "Region": self.region,
            "Ca": self.ca,
            "Arn": self.arn,
            "Credentials": self.process_credentials(),
        });
        let write = || -> std::io::Result<()> {
            platform::create_private_folder(&folder)?;
            let mut file = platform::private_draft(&folder.join(FILE_NAME))?;
            file.write_all(content.to_string().as_bytes())?;
            file.replace()
        };
        write().map_err(|error| {
            format!("cannot save the login in {}: {error}", folder.display()).into()
        })
    }

    /// Deletes the saved session, and returns whether there was one.
    pub fn delete() -> Result<bool, Failed> {
        let path = platform::cache_folder()?.join(FILE_NAME);
        match fs::remove_file(&path) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            Err(error) => Err(format!("cannot delete {}: {error}", path.display()).into()),
        }
    }

    /// Returns whether `endpoint` is the one that issued the session.
    pub fn is_for(&self, endpoint: &str) -> bool {
        input::trim(endpoint).trim_end_matches('/') == self.endpoint
    }

    /// Fails if the session has expired.
    pub fn check_expiration(&self) -> Result<(), Failed> {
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
