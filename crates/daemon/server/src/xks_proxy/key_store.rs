//! One URI path of the proxy: its credentials, the principals that may use it, and its crypto user.

use std::path::PathBuf;
use std::sync::Arc;

use arc_swap::ArcSwap;
use strongroom_aws::sigv4::{self, AuthFailure, Claim, Expected, SigningKey};
use strongroom_base::{FileFault, UnixMillis};
use strongroom_policy::matches_pattern;
use strongroom_xks::{RequestMetadata, SERVICE};

use super::secret_files::{Credential, Password};
use crate::server::renewal::Renewal;

/// The settings of a key store.
pub struct KeyStoreOptions {
    /// The `XksProxyUriPath`.
    pub uri_path: String,
    /// The file with one `ACCESS_KEY_ID:SECRET_ACCESS_KEY` on each line.
    pub credentials_file: PathBuf,
    /// The ID of the CloudHSM cluster that holds the keys.
    pub cluster: String,
    /// The name of the crypto user.
    pub user: String,
    /// The file with that user's password.
    pub password_file: PathBuf,
    /// The crypto users whose keys are served. The list is needed because any crypto user can share
    /// a key with `user`.
    pub key_owners: Vec<String>,
    /// Patterns of the AWS principals that may use keys, with the wildcards `*` and `?`.
    pub allowed_principals: Vec<String>,
}

/// A key store with the current content of its files.
pub struct KeyStore {
    pub(super) options: KeyStoreOptions,
    credentials: ArcSwap<Vec<Credential>>,
    pub(super) password: ArcSwap<Password>,
}

impl KeyStore {
    /// Reads the files of a key store.
    ///
    /// # Errors
    /// A file that cannot be used. The error never quotes its content.
    pub fn read(options: KeyStoreOptions) -> Result<Self, FileFault> {
        Ok(Self {
            credentials: ArcSwap::from_pointee(Credential::read_all(&options.credentials_file)?),
            password: ArcSwap::from_pointee(Password::read(&options.password_file)?),
            options,
        })
    }

    /// Returns a `Renewal` for the credentials file and one for the password file. Each reloads its
    /// file when that changes.
    pub fn renewals(self: &Arc<Self>) -> [Renewal; 2] {
        let renewal = |file: &PathBuf, reload: fn(&Self) -> Result<(), FileFault>| {
            let key_store = Arc::clone(self);
            let read = move || reload(&key_store).map_err(|fault| fault.to_string());
            Renewal::new(vec![file.clone()], Box::new(read))
        };
        [
            renewal(&self.options.credentials_file, Self::reload_credentials),
            renewal(&self.options.password_file, Self::reload_password),
        ]
    }

    /// Verifies that one of this key store's credentials signed `request`.
    pub(super) fn verify<'r>(
        &self,
        request: &sigv4::Request<'r>,
        now: UnixMillis,
    ) -> Result<Claim<'r>, AuthFailure> {
        // The Region is that of the calling KMS, and has no relation to this server's Regions.
        let expected = Expected {
            services: &[SERVICE],
            region: &|_| true,
        };
        let claim = Claim::parse(request, &expected, now.seconds())?;
        let credentials = self.credentials.load();
        let credential = (credentials.iter())
            .find(|credential| credential.access_key_id == claim.access_key_id)
            .filter(|_| claim.session_token.is_none())
            .ok_or(AuthFailure::UnknownAccessKey)?;
        let secret = credential.secret_access_key.expose().as_bytes();
        let key = SigningKey::derive(secret, claim.date, claim.region.as_str(), SERVICE);
        claim.verify(&key)?;
        Ok(claim)
    }

    /// Whether the principal in `metadata` may use keys.
    pub(super) fn allows(&self, metadata: &RequestMetadata) -> bool {
        let patterns = &self.options.allowed_principals;
        let principal = metadata.aws_principal_arn.as_deref();
        principal.is_some_and(|arn| patterns.iter().any(|pattern| matches_pattern(pattern, arn)))
    }

    /// Reloads the credentials. Deleting the file revokes them all. That is still reported as a
    /// fault, because the server would not start without the file.
    fn reload_credentials(&self) -> Result<(), FileFault> {
        let file = &self.options.credentials_file;
        if matches!(file.try_exists(), Ok(false)) {
            self.credentials.store(Arc::default());
            return Err(FileFault::new(
                file,
                "it is missing, so all its credentials are revoked",
            ));
        }
        self.credentials
            .store(Arc::new(Credential::read_all(file)?));
        Ok(())
    }

    /// Reloads the password. An unchanged file stores nothing, because each stored password gets
    /// one new login attempt, and repeating a wrong password would lock the user out.
    fn reload_password(&self) -> Result<(), FileFault> {
        let password = Password::read(&self.options.password_file)?;
        if !password.is_same_as(&self.password.load()) {
            self.password.store(Arc::new(password));
        }
        Ok(())
    }
}
