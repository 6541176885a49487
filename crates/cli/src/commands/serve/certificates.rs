//! The certificates in the configuration that `serve` reads only when it starts.

use std::path::PathBuf;

use strongroom_server::server::expiry::Role;
use strongroom_server::server::renewal::Renewal;

use crate::certificate_files::report;
use crate::config::Config;

/// Returns the reports for the CAs that the server trusts, and for its client certificates.
pub(super) fn reports(config: &Config) -> Vec<Renewal> {
    let delivery = config.delivery.as_ref().and_then(|it| it.s3.as_ref());
    let backup = config.backup.as_ref().and_then(|it| it.s3.as_ref());
    let mut trusted: Vec<Option<&PathBuf>> = vec![
        config.attestation_roots.as_ref(),
        config.seal.as_ref().and_then(|seal| seal.kms_ca()),
        delivery.and_then(|s3| s3.ca.as_ref()),
        backup.and_then(|s3| s3.ca.as_ref()),
    ];
    trusted.extend(config.rotation.iter().map(|it| it.ca.as_ref()));
    trusted.extend(config.webhook.iter().map(|it| it.ca.as_ref()));
    trusted.extend(config.heartbeat.iter().map(|it| it.ca.as_ref()));
    trusted.extend(config.xks_endpoint.iter().map(|it| it.ca.as_ref()));
    trusted.extend(config.oidc.iter().map(|it| it.ca.as_ref()));
    trusted.sort();
    trusted.dedup();
    let trusted = trusted.into_iter().flatten();
    let trusted = trusted.filter_map(|file| report(file, Role::Trusted));
    let clients = config.xks_endpoint.iter();
    let clients = clients.filter_map(|it| report(it.certificate.as_ref()?, Role::Client));
    trusted.chain(clients).collect()
}
