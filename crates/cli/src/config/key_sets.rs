//! The keys of identity providers: read from files when the server starts, and again when they change. One that cannot be read
//! keeps no other from being renewed.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strongroom_base::saved;
use strongroom_core::identity::oidc::Providers;
use strongroom_core::identity::oidc::discovery::Discovery;

use crate::BoxError;
use crate::config::identity_provider::IdentityProvider;

/// The longest file of an identity provider's keys.
const JWK_SET_BYTES_MAX: u64 = 256 * 1024;

/// The providers that are configured, each with its keys as they were read last.
pub(crate) struct KeySets(Vec<(IdentityProvider, Keys)>);

enum Keys {
    /// The content of the key file.
    File(Vec<u8>),
    /// Shared with the server, which refreshes it.
    Fetched(Arc<Discovery>),
}

impl KeySets {
    /// Reads all of them.
    pub(crate) fn read(configured: Vec<IdentityProvider>) -> Result<Self, BoxError> {
        let read = configured.into_iter().map(|provider| {
            let keys = match &provider.keys {
                Some(file) => read_keys(&provider, file)?,
                None => {
                    let discovery = provider
                        .discovery()
                        .map_err(|error| fault(&provider, &error))?;
                    Keys::Fetched(Arc::new(discovery))
                }
            };
            Ok((provider, keys))
        });
        read.collect::<Result<_, BoxError>>().map(Self)
    }

    /// Whom the server trusts with these keys.
    pub(crate) fn providers(&self) -> Result<Arc<Providers>, BoxError> {
        let mut providers = Providers::default();
        for (provider, keys) in &self.0 {
            add(&mut providers, provider, keys)?;
        }
        Ok(Arc::new(providers))
    }

    /// Reads all of them again. Those that cannot be used stay as they were, and the error names them.
    pub(crate) fn renew(&mut self) -> Result<(), BoxError> {
        let mut faults = Vec::new();
        for (provider, keys) in &mut self.0 {
            let Some(file) = &provider.keys else { continue };
            match read_keys(provider, file) {
                Ok(read) => *keys = read,
                Err(fault) => faults.push(fault.to_string()),
            }
        }
        match faults.is_empty() {
            true => Ok(()),
            false => Err(faults.join("; ").into()),
        }
    }

    /// The files that the keys are in.
    pub(crate) fn files(&self) -> Vec<PathBuf> {
        let files = self
            .0
            .iter()
            .filter_map(|(provider, _)| provider.keys.clone());
        files.collect()
    }
}

fn read_keys(provider: &IdentityProvider, file: &Path) -> Result<Keys, BoxError> {
    provider
        .check_offline()
        .map_err(|error| fault(provider, &error))?;
    let read = File::open(file).and_then(|file| saved::read_text(file, JWK_SET_BYTES_MAX));
    let content = read.map_err(|error| fault(provider, &error))?;
    let keys = Keys::File(content.expose().as_bytes().to_vec());
    // Whether they can be used, each is asked for itself.
    add(&mut Providers::default(), provider, &keys)?;
    Ok(keys)
}

fn add(
    providers: &mut Providers,
    provider: &IdentityProvider,
    keys: &Keys,
) -> Result<(), BoxError> {
    let audiences = provider.audiences.clone();
    let added = match keys {
        Keys::File(set) => providers.add(&provider.issuer, audiences, set),
        Keys::Fetched(discovery) => providers.add_discovered(discovery, audiences),
    };
    added.map_err(|error| fault(provider, &error))
}

fn fault(provider: &IdentityProvider, reason: &dyn std::fmt::Display) -> BoxError {
    let file = provider
        .keys
        .as_ref()
        .map(|file| format!(" with the keys {}", file.display()));
    let (issuer, file) = (&provider.issuer, file.unwrap_or_default());
    format!("the identity provider {issuer}{file}: {reason}").into()
}
