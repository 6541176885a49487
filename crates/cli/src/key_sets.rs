//! The keys of identity providers: read from files when the server starts, and again when they change. One that cannot be read
//! keeps no other from being renewed.

use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;

use strongroom_base::saved;
use strongroom_core::identity::oidc::Providers;

use crate::Failed;
use crate::config::IdentityProvider;

/// The longest file of an identity provider's keys.
const JWK_SET_BYTES_MAX: u64 = 256 * 1024;

/// The providers that are configured, each with its keys as they were read last.
pub(crate) struct KeySets(Vec<(IdentityProvider, Vec<u8>)>);

impl KeySets {
    /// Reads all of them.
    pub(crate) fn read(configured: Vec<IdentityProvider>) -> Result<Self, Failed> {
        let read = configured.into_iter().map(|provider| {
            let keys = read_keys(&provider)?;
            Ok((provider, keys))
        });
        read.collect::<Result<_, Failed>>().map(Self)
    }

    /// Whom the server trusts with these keys.
    pub(crate) fn providers(&self) -> Result<Arc<Providers>, Failed> {
        let mut providers = Providers::default();
        for (provider, keys) in &self.0 {
            add(&mut providers, provider, keys)?;
        }
        Ok(Arc::new(providers))
    }

    /// Reads all of them again. Those that cannot be used stay as they were, and the error names them.
    pub(crate) fn renew(&mut self) -> Result<(), Failed> {
        let mut faults = Vec::new();
        for (provider, keys) in &mut self.0 {
            match read_keys(provider) {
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
        let files = self.0.iter().map(|(provider, _)| provider.keys.clone());
        files.collect()
    }
}

fn read_keys(provider: &IdentityProvider) -> Result<Vec<u8>, Failed> {
    let read = File::open(&provider.keys).and_then(|file| saved::read(file, JWK_SET_BYTES_MAX));
    let keys = read.map_err(|error| fault(provider, &error))?;
    // Whether they can be used, each is asked for itself.
    add(&mut Providers::default(), provider, keys.expose())?;
    Ok(keys.expose().clone())
}

fn add(providers: &mut Providers, provider: &IdentityProvider, keys: &[u8]) -> Result<(), Failed> {
    let added = providers.add(&provider.issuer, provider.audiences.clone(), keys);
    added.map_err(|error| fault(provider, &error))
}

fn fault(provider: &IdentityProvider, reason: &dyn std::fmt::Display) -> Failed {
    let (issuer, path) = (&provider.issuer, provider.keys.display());
    format!("the identity provider {issuer} with the keys {path}: {reason}").into()
}
