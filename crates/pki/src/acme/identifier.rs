//! The identifiers of orders: host names (RFC 8555 §7.1.4) and IP addresses (RFC 8738). Both are
//! kept as text, because no host name parses as an address.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::names;

// RFC 3492 §5.
const BASE: u32 = 36;
const THRESHOLD_MIN: u32 = 1;
const THRESHOLD_MAX: u32 = 26;
const SKEW: u32 = 38;
const DAMP: u32 = 700;
const INITIAL_BIAS: u32 = 72;
const INITIAL_CODE_POINT: u32 = 128;

/// An IP address or a range of them. It is displayed in the only form that it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    first: IpAddr,
    prefix_length: u32,
}

impl Network {
    /// Parses an address, or a range in CIDR notation without host bits. An IPv4-mapped address is
    /// rejected, because some verifiers take it for the IPv4 address.
    pub fn parse(text: &str) -> Option<Self> {
        let (address, length) = match text.split_once('/') {
            Some((address, length)) => (address, Some(length.parse::<u32>().ok()?)),
            None => (text, None),
        };
        let first: IpAddr = address.parse().ok()?;
        let network = Self {
            first,
            prefix_length: length.unwrap_or(bits(first)),
        };
        let is_exact = Self::containing(first).any(|other| other == network);
        (is_exact && first == first.to_canonical()).then_some(network)
    }

    /// Returns each network that contains `address`, the smallest first.
    pub fn containing(address: IpAddr) -> impl Iterator<Item = Self> {
        (0..=bits(address)).map(move |host_bits| {
            let first = match address {
                IpAddr::V4(address) => {
                    let mask = u32::MAX.checked_shl(host_bits).unwrap_or(0);
                    IpAddr::V4(Ipv4Addr::from_bits(address.to_bits() & mask))
                }
                IpAddr::V6(address) => {
                    let mask = u128::MAX.checked_shl(host_bits).unwrap_or(0);
                    IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & mask))
                }
            };
            Self {
                first,
                prefix_length: bits(address) - host_bits,
            }
        })
    }

    /// Returns whether it has only one address.
    pub fn is_address(self) -> bool {
        self.prefix_length == bits(self.first)
    }

    /// Returns its first address and its mask, as a name constraint encodes them.
    pub(crate) fn address_and_mask(self) -> (Vec<u8>, Vec<u8>) {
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

/// Returns the type of the identifier with this value.
pub fn identifier_type(value: &str) -> &'static str {
    match value.parse::<IpAddr>() {
        Ok(_) => "ip",
        Err(_) => "dns",
    }
}

/// Returns whether `name` is a lowercase DNS name, optionally with a wildcard, whose `xn--` labels
/// are properly encoded. Its last label is not a number, so nothing takes it for an address.
pub fn is_host_name(name: &str) -> bool {
    let top = name.rsplit('.').next().unwrap_or_default();
    let mut encoded = name.split('.').filter_map(|it| it.strip_prefix("xn--"));
    names::is_dns_name(name)
        && !name.bytes().any(|byte| byte.is_ascii_uppercase())
        && !top.bytes().all(|byte| byte.is_ascii_digit())
        && encoded.all(|label| check_punycode(label).is_some())
}

fn bits(address: IpAddr) -> u32 {
    match address {
        IpAddr::V4(_) => Ipv4Addr::BITS,
        IpAddr::V6(_) => Ipv6Addr::BITS,
    }
}

/// Decodes a label (RFC 3492 §6.2). Returns `None` unless it adds at least one character to its ASCII
/// part, and none that is a control, a space or an uppercase letter.
fn check_punycode(label: &str) -> Option<()> {
    let parts = label
        .rsplit_once('-')
        .filter(|(ascii, _)| !ascii.is_empty());
    let (ascii, encoded) = parts.unwrap_or(("", label));
    let mut digits = encoded.bytes().peekable();
    let mut length = u32::try_from(ascii.len()).ok()?;
    let (mut code_point, mut bias, mut damping) = (INITIAL_CODE_POINT, INITIAL_BIAS, DAMP);
    let mut position = 0_u32;
    loop {
        let (mut delta, mut weight, mut step) = (0_u32, 1_u32, BASE);
        loop {
            let digit = u32::from(match digits.next()? {
                letter @ b'a'..=b'z' => letter - b'a',
                number @ b'0'..=b'9' => number - b'0' + 26,
                _ => return None,
            });
            delta = delta.checked_add(digit.checked_mul(weight)?)?;
            let threshold = step.saturating_sub(bias);
            let threshold = threshold.clamp(THRESHOLD_MIN, THRESHOLD_MAX);
            if digit < threshold {
                break;
            }
            weight = weight.checked_mul(BASE - threshold)?;
            step += BASE;
        }
        length += 1;
        position = position.checked_add(delta)?;
        code_point = code_point.checked_add(position / length)?;
        position = position % length + 1;
        let character = char::from_u32(code_point)?;
        if character.is_control() || character.is_whitespace() || character.is_uppercase() {
            return None;
        }
        if digits.peek().is_none() {
            return Some(());
        }
        bias = adapted_bias(delta / damping, length);
        damping = 2;
    }
}

/// RFC 3492 §6.1.
fn adapted_bias(damped_delta: u32, length: u32) -> u32 {
    let (mut delta, mut bias) = (damped_delta + damped_delta / length, 0);
    while delta > (BASE - THRESHOLD_MIN) * THRESHOLD_MAX / 2 {
        delta /= BASE - THRESHOLD_MIN;
        bias += BASE;
    }
    bias + (BASE - THRESHOLD_MIN + 1) * delta / (delta + SKEW)
}

#[cfg(test)]
mod tests {
    use super::{Network, is_host_name};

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
    fn host_names_are_not_addresses_and_are_properly_encoded() {
        for name in ["nas", "1.example", "xn--bcher-kva.example", "*.xn--p1ai"] {
            assert!(is_host_name(name), "{name}");
        }
        for name in ["NAS", "10.1", "xn--a", "xn--0", "xn---kva", "xn--99999999a"] {
            assert!(!is_host_name(name), "{name}");
        }
    }
}
