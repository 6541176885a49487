//! The hosts that are reached without the proxy, in the notation of `NO_PROXY`. No name is
//! resolved, because often only the proxy can do that.

use std::net::IpAddr;

use rustls::pki_types::DnsName;
use strongroom_base::input;
use strongroom_base::network::Network;

/// One entry of `NO_PROXY`.
pub struct Exemption {
    hosts: Hosts,
    port: Option<u16>,
}

enum Hosts {
    All,
    /// A name and its subdomains.
    Domain(String),
    Network(Network),
}

impl Exemption {
    /// Parses `*`, a domain, an IP address or a CIDR block, with an optional port.
    pub fn parse(text: &str) -> Option<Self> {
        let text = input::trim(text);
        if let Some(hosts) = Hosts::parse(text) {
            return Some(Self { hosts, port: None });
        }
        let (hosts, port) = text.rsplit_once(':')?;
        Some(Self {
            hosts: Hosts::parse(hosts)?,
            port: Some(port.parse().ok()?),
        })
    }
}

/// Returns whether `host` is this machine or matches one of `exemptions`.
pub(super) fn is_exempt(exemptions: &[Exemption], host: &str, port: u16) -> bool {
    let host = normalize(host);
    let address = host
        .parse()
        .ok()
        .map(|address: IpAddr| address.to_canonical());
    // RFC 6761 §6.3 reserves the names below localhost too.
    is_in_domain(&host, "localhost")
        || address.is_some_and(|address| address.is_loopback() || address.is_unspecified())
        || exemptions.iter().any(|entry| {
            entry.port.is_none_or(|only| only == port) && entry.hosts.contains(&host, address)
        })
}

impl Hosts {
    fn parse(text: &str) -> Option<Self> {
        if text == "*" {
            return Some(Self::All);
        }
        let host = match text.split_once('/') {
            Some((address, length)) => format!("{}/{length}", normalize(address)),
            None => normalize(text),
        };
        if let Some(network) = Network::parse_leniently(&host) {
            return Some(Self::Network(network));
        }
        let domain = host.trim_start_matches("*.").trim_start_matches('.');
        let is_domain = DnsName::try_from(domain).is_ok();
        is_domain.then(|| Self::Domain(domain.to_owned()))
    }

    fn contains(&self, host: &str, address: Option<IpAddr>) -> bool {
        match (self, address) {
            (Self::All, _) => true,
            (Self::Domain(domain), None) => is_in_domain(host, domain),
            (Self::Network(network), Some(address)) => network.contains(address),
            _ => false,
        }
    }
}

fn normalize(host: &str) -> String {
    host.trim_matches(['[', ']'])
        .trim_end_matches('.')
        .to_ascii_lowercase()
}

fn is_in_domain(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}
