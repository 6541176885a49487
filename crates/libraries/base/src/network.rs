//! Ranges of IP addresses in CIDR notation. No range has addresses of both IP versions.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// An IP address or a range of them. It is displayed in canonical form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Network {
    first: IpAddr,
    prefix_length: u32,
}

impl Network {
    /// Parses an address, or a range without host bits. An IPv4-mapped address is rejected, because
    /// some certificate verifiers take it for the IPv4 address.
    pub fn parse(text: &str) -> Option<Self> {
        let (address, length) = split(text)?;
        let network = Self::masked(address, length);
        (network.first == address.to_canonical()).then_some(network)
    }

    /// Parses an address or a range, and ignores host bits.
    pub fn parse_leniently(text: &str) -> Option<Self> {
        split(text).map(|(address, length)| Self::masked(address, length))
    }

    /// Returns each network that contains `address`, the smallest first.
    pub fn containing(address: IpAddr) -> impl Iterator<Item = Self> {
        (0..=bits(address))
            .rev()
            .map(move |length| Self::masked(address, length))
    }

    /// Returns whether `address` is in the range.
    pub fn contains(self, address: IpAddr) -> bool {
        Self::masked(address, self.prefix_length) == self
    }

    fn masked(address: IpAddr, prefix_length: u32) -> Self {
        let first = match address {
            IpAddr::V4(address) => {
                let host = u32::MAX.checked_shr(prefix_length).unwrap_or(0);
                IpAddr::V4(Ipv4Addr::from_bits(address.to_bits() & !host))
            }
            IpAddr::V6(address) => {
                let host = u128::MAX.checked_shr(prefix_length).unwrap_or(0);
                IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & !host))
            }
        };
        Self {
            first,
            prefix_length,
        }
    }

    /// Returns whether its addresses are of version 4.
    pub fn is_ipv4(self) -> bool {
        self.first.is_ipv4()
    }

    /// Returns the number of leading bits that its addresses share.
    pub fn prefix_length(self) -> u32 {
        self.prefix_length
    }

    /// Returns whether it has only one address.
    pub fn is_address(self) -> bool {
        self.prefix_length == bits(self.first)
    }

    /// Returns its first address and its mask, as a name constraint encodes them.
    pub fn address_and_mask(self) -> (Vec<u8>, Vec<u8>) {
        let address = match self.first {
            IpAddr::V4(address) => address.octets().to_vec(),
            IpAddr::V6(address) => address.octets().to_vec(),
        };
        let mask = !u128::MAX.checked_shr(self.prefix_length).unwrap_or(0);
        let mask = mask.to_be_bytes().into_iter().take(address.len()).collect();
        (address, mask)
    }
}

impl fmt::Display for Network {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_address() {
            true => write!(out, "{}", self.first),
            false => write!(out, "{}/{}", self.first, self.prefix_length),
        }
    }
}

fn split(text: &str) -> Option<(IpAddr, u32)> {
    let (address, length) = text.split_once('/').unzip();
    let address = address.unwrap_or(text).parse().ok()?;
    let length = length.map_or(Ok(bits(address)), str::parse).ok()?;
    (length <= bits(address)).then_some((address, length))
}

fn bits(address: IpAddr) -> u32 {
    match address {
        IpAddr::V4(_) => Ipv4Addr::BITS,
        IpAddr::V6(_) => Ipv6Addr::BITS,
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
