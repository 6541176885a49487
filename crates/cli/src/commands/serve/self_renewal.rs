//! Renews setup's certificate if the server's user holds the CA's key. With the package only root
//! does, and `strongroom-tls.timer` renews it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::Access;
use strongroom_base::Env;
use tokio::signal::unix::Signal;

use crate::local_ca::CA_KEY_FILE;
use crate::local_ca::installed::Installed;
use crate::{BoxError, ownership};

const INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Checks the certificate now, periodically, and whenever `reload` is signalled.
pub(super) async fn watch(chain: PathBuf, key: PathBuf, mut reload: Signal) {
    loop {
        let (chain, key) = (chain.clone(), key.clone());
        let renewing = strongroom_workers::spawn_blocking(move || renew_if_due(&chain, &key));
        if let Ok(Err(error)) = renewing.await {
            tracing::warn!(%error, "cannot renew the TLS certificate");
        }
        let _elapsed = tokio::time::timeout(INTERVAL, reload.recv()).await;
    }
}

fn renew_if_due(chain: &Path, key: &Path) -> Result<(), BoxError> {
    let (env, ca_key) = (Env::system(), chain.with_file_name(CA_KEY_FILE));
    if ca_key.is_file()
        && ownership::check_access(&ca_key, Access::READ_OK).is_ok()
        && let Some(installed) = Installed::find(chain)?
        && installed.is_due(env.clock.now())
    {
        installed.renew(&env, key, &installed.own.names())?;
        tracing::info!(file = %chain.display(), "renewed the TLS certificate");
    }
    Ok(())
}
