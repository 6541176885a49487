//! Ranges of IP addresses in CIDR notation. No range has addresses of both IP versions.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;

/// An IP address or a range of them. It is displayed in canonical form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Network(IpNet);

impl Network {
    /// Parses an address, or a range without host bits. An IPv4-mapped address is rejected, because
    /// some certificate verifiers take it for the IPv4 address.
    pub fn parse(text: &str) -> Option<Self> {
        let range = parse_range(text)?;
        (range.network() == range.addr().to_canonical()).then_some(Self(range))
    }

    /// Parses an address or a range, and ignores host bits.
    pub fn parse_leniently(text: &str) -> Option<Self> {
        parse_range(text).map(|range| Self(range.trunc()))
    }

    /// Returns each network that contains `address`, the smallest first.
    pub fn containing(address: IpAddr) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(IpNet::from(address)), IpNet::supernet).map(Self)
    }

    /// Returns whether `address` is in the range.
    #[inline]
    pub fn contains(self, address: IpAddr) -> bool {
        self.0.contains(&address)
    }

    /// Returns whether its addresses are of version 4.
    pub fn is_ipv4(self) -> bool {
        self.0.addr().is_ipv4()
    }

    /// Returns the number of leading bits that its addresses share.
    pub fn prefix_length(self) -> u32 {
        self.0.prefix_len().into()
    }

    /// Returns whether it has only one address.
    pub fn is_address(self) -> bool {
        self.0.prefix_len() == self.0.max_prefix_len()
    }

    /// Returns its first address and its mask, as a name constraint encodes them.
    pub fn address_and_mask(self) -> (Vec<u8>, Vec<u8>) {
        match self.0 {
            IpNet::V4(range) => (
                range.addr().octets().into(),
                range.netmask().octets().into(),
            ),
            IpNet::V6(range) => (
                range.addr().octets().into(),
                range.netmask().octets().into(),
            ),
        }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_address() {
            true => write!(out, "{}", self.0.addr()),
            false => write!(out, "{}", self.0),
        }
    }
}

/// Parses an address or a range. `IpNet`'s own parser would refuse a bare address, and a prefix
/// length with leading zeros (`/008`), which stored policies can have.
fn parse_range(text: &str) -> Option<IpNet> {
    match text.split_once('/') {
        Some((address, length)) => IpNet::new(address.parse().ok()?, length.parse().ok()?).ok(),
        None => text.parse::<IpAddr>().ok().map(IpNet::from),
    }
}

#[cfg(test)]
mod tests {
    use super::Network;

    #[test]
    fn a_network_has_one_form() {
        for (text, expected) in [
            ("10.0.0.1", Some("10.0.0.1")),
            ("10.0.0.1/32", Some("10.0.0.1")),
            ("10.0.0.128/25", Some("10.0.0.128/25")),
            ("0.0.0.0/0", Some("0.0.0.0/0")),
            ("FD00:0::/8", Some("fd00::/8")),
            ("10.0.0.1/24", None),
            ("10.0.0.0/33", None),
            ("010.0.0.1", None),
            ("::ffff:10.0.0.1", None),
            ("fe80::1%eth0", None),
        ] {
            let parsed = Network::parse(text).map(|network| network.to_string());
            assert_eq!(parsed.as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn a_range_has_the_addresses_with_its_prefix_and_version() {
        for (range, inside, outside) in [
            ("192.0.2.77/25", "192.0.2.127", "192.0.2.128"),
            ("192.0.2.1", "192.0.2.1", "::ffff:192.0.2.1"),
            ("0.0.0.0/0", "255.255.255.255", "::"),
            ("::/0", "ffff::", "0.0.0.0"),
            ("2001:db8::/127", "2001:db8::1", "2001:db8::2"),
        ] {
            let range = Network::parse_leniently(range).unwrap();
            assert!(range.contains(inside.parse().unwrap()), "{range}");
            assert!(!range.contains(outside.parse().unwrap()), "{range}");
        }
    }
}
