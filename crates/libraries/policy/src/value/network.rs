//! IP addresses and CIDR blocks. IPv4 and IPv6 never match each other.

use strongroom_base::network::Network;

/// Parses a CIDR block. In a policy, its prefix length has at most three digits and no sign.
pub(crate) fn parse_block(text: &str) -> Option<Network> {
    let (_, length) = text.split_once('/').unwrap_or_default();
    Network::parse_leniently(text).filter(|_| length.len() <= 3 && !length.starts_with('+'))
}
