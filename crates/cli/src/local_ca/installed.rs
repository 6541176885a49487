//! Renews the files that `strongroom setup` has installed. The server's key stays, so each step
//! replaces one file, atomically.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rcgen::KeyPair;
use strongroom_aws::time::iso8601;
use strongroom_base::durable::{Draft, PRIVATE_MODE};
use strongroom_base::{Env, FileFault, UnixMillis, access};
use strongroom_http_client::{certificates, private_key};
use strongroom_server::server::tls_review::{CA_FILE, REMOVED_PREFIX, removed_names};
use strongroom_server::server::x509::Parsed;
use strongroom_store::folder_of;

use super::{Authority, CA_KEY_FILE, CA_NAME_PREFIX, DAY_SECONDS, SERVER_NAME, pem};
use crate::BoxError;

/// Leaves two months of further attempts before the expiry becomes a health condition.
const RENEWAL_LEAD: Duration = Duration::from_secs(90 * DAY_SECONDS);

/// A certificate from setup's CA. Other renewals wait until this value is dropped.
pub(crate) struct Installed {
    chain_file: PathBuf,
    pub(crate) ca_file: PathBuf,
    pub(crate) own: Parsed,
    pub(crate) root: Parsed,
    ca_name: String,
    _lock: Option<File>,
}

impl Installed {
    /// Returns `None` unless the certificate in `chain_file` is from setup's CA beside it.
    pub(crate) fn find(chain_file: &Path) -> Result<Option<Self>, BoxError> {
        let ca_file = chain_file.with_file_name(CA_FILE);
        if !ca_file.is_file() {
            return Ok(None);
        }
        // Only a user who can renew can hold this lock. `authority` explains an unreadable key.
        let lock = File::open(ca_file.with_file_name(CA_KEY_FILE)).ok();
        // Where locks do not work, the last of two concurrent renewals wins.
        let lock = lock.filter(|file| file.lock().is_ok());
        let Some(own) = certificates(chain_file)?.first().and_then(Parsed::new) else {
            return Ok(None);
        };
        let roots = certificates(&ca_file)?;
        let named = roots.iter().filter_map(Parsed::new).filter_map(|root| {
            let name = root.subject().strip_prefix("CN=")?.to_owned();
            name.starts_with(CA_NAME_PREFIX).then_some((root, name))
        });
        let mut named: Vec<_> = named.collect();
        let issuer = named.iter().position(|(root, _)| own.is_issued_by(root));
        // After `replace_ca`, the key belongs to the issuer's successor.
        let key = read_key(&ca_file.with_file_name(CA_KEY_FILE), "the CA's key");
        let has_key = |root: &Parsed| {
            key.as_ref()
                .is_ok_and(|key| key.public_key_raw() == root.public_key())
        };
        let holder = named.iter().position(|(root, _)| has_key(root));
        let found = issuer.map(|issuer| named.swap_remove(holder.unwrap_or(issuer)));
        Ok(found.map(|(root, ca_name)| Self {
            chain_file: chain_file.to_owned(),
            ca_file,
            own,
            root,
            ca_name,
            _lock: lock,
        }))
    }

    /// Returns whether it needs an automatic renewal. One with another subject is somebody's own.
    pub(crate) fn is_due(&self, now: UnixMillis) -> bool {
        // A renewal under a clock that was ahead leaves a certificate that is not valid yet.
        let is_untimely = now < self.own.start() || self.own.end().since(now) <= RENEWAL_LEAD;
        is_untimely && self.own.subject().strip_prefix("CN=") == Some(SERVER_NAME)
    }

    /// Replaces the certificate with one for `names` and the key in `key_file`.
    pub(crate) fn renew(
        &self,
        env: &Env,
        key_file: &Path,
        names: &[String],
    ) -> Result<(), BoxError> {
        if names.is_empty() {
            return Err("the certificate needs at least one name; pass --add-name HOST".into());
        }
        if let Some(name) = names.iter().find(|name| !self.root.permits(name)) {
            return Err(format!(
                "the CA in {} may not certify {name}, so clients would reject the certificate; run \
                 `strongroom tls extend-ca {name}` first, and give them the new file",
                self.ca_file.display()
            )
            .into());
        }
        let (start, end) = (self.root.start(), self.root.end());
        if !(start..end).contains(&env.clock.now()) {
            return Err(format!(
                "the CA is valid only from {} to {}; correct this machine's clock, or run \
                 `strongroom tls extend-ca`",
                iso8601(start),
                iso8601(end)
            )
            .into());
        }
        let authority = self.authority()?;
        let own = authority.issue(env, names, &read_key(key_file, "the certificate's key")?)?;
        let mut removed = removed_names(&self.chain_file);
        removed.extend(self.own.names());
        removed.retain(|name| !names.contains(name));
        let note = match removed.is_empty() {
            true => String::new(),
            false => format!("{REMOVED_PREFIX} {}\n", removed.join(" ")),
        };
        if self.chain_file.canonicalize()? == key_file.canonicalize()? {
            return Err(
                "the certificate's file also holds its key; move the key to its own file".into(),
            );
        }
        let root = pem(std::slice::from_ref(self.root.der()));
        replace(&self.chain_file, &format!("{note}{own}{root}"))
    }

    /// Replaces the CA's certificate with one that also permits `names`. Its name and key stay, so
    /// both versions verify the present server certificate.
    pub(crate) fn extend_ca(&self, env: &Env, names: &[String]) -> Result<(), BoxError> {
        let mut permitted = self.root.permitted_names();
        permitted.extend_from_slice(names);
        permitted.sort();
        permitted.dedup();
        let mut others = certificates(&self.ca_file)?;
        others.retain(|other| other != self.root.der());
        let root = self.authority()?.root(env, &permitted)?;
        replace(&self.ca_file, &(root + &pem(&others)))
    }

    /// Creates a CA in place of one whose key is lost. `ca.pem` then has both, so it verifies the
    /// server certificate before and after its next renewal.
    pub(crate) fn replace_ca(&self, env: &Env) -> Result<(), BoxError> {
        let file = self.ca_file.with_file_name(CA_KEY_FILE);
        if self.require_ca_key().is_ok() {
            let reason =
                "the CA has a key; run `strongroom tls renew`, or move this file away first";
            return Err(FileFault::new(&file, reason).into());
        }
        let authority = Authority::generate(env)?;
        let root = authority.root(env, &self.root.permitted_names())?;
        // The key comes last, so that an interrupted run can be repeated.
        replace(&self.ca_file, &(root + &pem(&certificates(&self.ca_file)?)))?;
        let mut key = Draft::beside(&file, PRIVATE_MODE)?;
        key.write_all(authority.key_pem().expose().as_bytes())?;
        Ok(key.create()?)
    }

    /// Fails if the CA's key is missing or wrong. One that this user may not read passes.
    pub(crate) fn check_ca_key(&self) -> Result<(), BoxError> {
        match File::open(self.require_ca_key()?) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
            _ => self.authority().map(drop),
        }
    }

    /// Returns the file of the CA's key, unless it is missing.
    fn require_ca_key(&self) -> Result<PathBuf, FileFault> {
        let file = self.ca_file.with_file_name(CA_KEY_FILE);
        if matches!(file.try_exists(), Ok(false)) {
            let reason = "the CA's key is missing; put back the file that `strongroom setup` \
                created, or run `strongroom tls replace-ca` if it is lost";
            return Err(FileFault::new(&file, reason));
        }
        Ok(file)
    }

    fn authority(&self) -> Result<Authority, BoxError> {
        let file = self.require_ca_key()?;
        let key = read_key(&file, "the CA's key")?;
        if key.public_key_raw() != self.root.public_key() {
            let reason = "this is the key of another CA; put back the one that belongs to ca.pem";
            return Err(FileFault::new(&file, reason).into());
        }
        let name = self.ca_name.clone();
        Ok(Authority { name, key })
    }
}

fn read_key(file: &Path, role: &'static str) -> Result<KeyPair, FileFault> {
    KeyPair::try_from(&private_key(file, role)?)
        .map_err(|_| FileFault::new(file, "the private key must be an RSA, ECDSA or Ed25519 key"))
}

/// Replaces `file`, and keeps its owner and mode.
fn replace(file: &Path, text: &str) -> Result<(), BoxError> {
    let folder = folder_of(file);
    let write = || -> io::Result<()> {
        let old = file.symlink_metadata()?;
        // Root must not follow a link that the server's user may have made.
        if old.is_symlink() {
            return Err(io::Error::other("it is a link; put the file itself there"));
        }
        let mut new = Draft::beside(file, PRIVATE_MODE)?;
        new.write_all(text.as_bytes())?;
        new.file().set_permissions(old.permissions())?;
        let created = new.file().metadata()?;
        if (created.uid(), created.gid()) != (old.uid(), old.gid()) {
            fchown(new.file(), Some(old.uid()), Some(old.gid()))?;
        }
        new.replace()
    };
    write().map_err(|error| {
        let cause = access::explain(folder, &error);
        format!("cannot replace {}: {cause}", file.display()).into()
    })
}
