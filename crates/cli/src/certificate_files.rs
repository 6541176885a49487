//! Announces the expiry of certificates that only a restart renews.

use std::path::Path;

use strongroom_health::EXPIRY_NOTICE;
use strongroom_server::server::expiry::{Expiry, Role};
use strongroom_server::server::renewal::Renewal;

/// Returns the report for one file. The code that uses the file explains why it is unreadable.
pub(crate) fn report(file: &Path, role: Role) -> Option<Renewal> {
    // A pipe can be read only once.
    if !file.is_file() {
        return None;
    }
    let certificates = strongroom_http_client::certificates(file).ok()?;
    let expiry = Expiry::new(file, role, &certificates, EXPIRY_NOTICE);
    Some(Renewal::at_restart(expiry))
}
