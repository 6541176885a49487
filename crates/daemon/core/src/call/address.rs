//! Formats client addresses for audit records.

use std::net::IpAddr;

/// The length of `255.255.255.255`.
const IPV4_LENGTH_MAX: usize = 15;

/// Returns the same text as `Display`, without its formatting machinery for an IPv4 address.
pub(super) fn to_text(address: IpAddr) -> String {
    let IpAddr::V4(address) = address else {
        return address.to_string();
    };
    let mut text = String::with_capacity(IPV4_LENGTH_MAX);
    for octet in address.octets() {
        if !text.is_empty() {
            text.push('.');
        }
        for place in [100, 10, 1] {
            if octet >= place || place == 1 {
                text.push(char::from(b'0' + octet / place % 10));
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv6Addr};

    use super::to_text;

    #[test]
    fn matches_display() {
        let ipv4 = (0..=255).map(|octet| IpAddr::from([octet, 0, 255 - octet, octet]));
        for address in ipv4.chain([Ipv6Addr::LOCALHOST.into()]) {
            assert_eq!(to_text(address), address.to_string());
        }
    }
}
