//! Checks the addresses of the configured listeners.

use std::net::SocketAddr;

use crate::BoxError;
use crate::config::Config;

/// The listeners that use `[tls]`. The others have TLS of their own, or carry no secrets.
const SHARING_TLS: [&str; 4] = [
    "listen",
    "[console] listen",
    "[vault] listen",
    "[acme] listen",
];

/// Fails if other machines could reach a listener that needs TLS and has none.
pub(super) fn check_encrypted(config: &Config) -> Result<(), BoxError> {
    if config.tls.is_some() || config.allow_plain_http {
        return Ok(());
    }
    let is_exposed = |(name, address): &(&str, SocketAddr)| {
        SHARING_TLS.contains(name) && !address.ip().to_canonical().is_loopback()
    };
    match addresses(config).find(is_exposed) {
        Some((name, address)) => Err(format!(
            "`{name}` is {address}, but there is no [tls] table, so secrets would cross the network \
             unencrypted\n  add [tls], or use 127.0.0.1; if a proxy ends TLS and the network to it \
             is protected, set `allow_plain_http = true` before the first table"
        )
        .into()),
        None => Ok(()),
    }
}

/// Fails if two settings name the same port, which the kernel would report as a port in use.
pub(super) fn check_distinct(config: &Config) -> Result<(), BoxError> {
    let mut earlier: Vec<(&str, SocketAddr)> = Vec::new();
    for (name, address) in addresses(config) {
        if let Some((other, _)) = earlier.iter().find(|(_, other)| overlap(*other, address)) {
            let port = address.port();
            return Err(format!("`{other}` and `{name}` both use port {port}; change one").into());
        }
        earlier.push((name, address));
    }
    Ok(())
}

/// Returns each configured listener with the name of its setting.
pub(crate) fn addresses(config: &Config) -> impl Iterator<Item = (&'static str, SocketAddr)> {
    let cluster = config.cluster.as_ref();
    let join = cluster.and_then(|cluster| cluster.join.as_ref());
    let settings = [
        ("listen", Some(config.listen)),
        (
            "[metrics] listen",
            config.metrics.as_ref().map(|it| it.listen),
        ),
        (
            "[console] listen",
            config.console.as_ref().map(|it| it.listen),
        ),
        ("[hsm] listen", config.hsm.listen),
        ("[vault] listen", config.vault.as_ref().map(|it| it.listen)),
        ("[crl] listen", config.crl.as_ref().map(|it| it.listen)),
        ("[acme] listen", config.acme.as_ref().map(|it| it.listen)),
        ("[disks] listen", config.disks.as_ref().map(|it| it.listen)),
        (
            "[xks_proxy] listen",
            config.xks_proxy.as_ref().map(|it| it.listen),
        ),
        ("[cluster] listen", cluster.map(|it| it.listen)),
        ("[cluster.join] listen", join.map(|it| it.listen)),
    ];
    settings
        .into_iter()
        .filter_map(|(name, address)| Some((name, address?)))
}

pub(crate) fn overlap(first: SocketAddr, second: SocketAddr) -> bool {
    let has_wildcard = first.ip().is_unspecified() || second.ip().is_unspecified();
    let shares_host = first == second || (has_wildcard && first.is_ipv4() == second.is_ipv4());
    shares_host && first.port() == second.port() && first.port() != 0
}
