//! The identifiers of orders: host names (RFC 8555 §7.1.4) and IP addresses (RFC 8738). Both are
//! kept as text, because no host name parses as an address.

use std::net::IpAddr;

use crate::names;

// RFC 3492 §5.
const BASE: u32 = 36;
const THRESHOLD_MIN: u32 = 1;
const THRESHOLD_MAX: u32 = 26;
const SKEW: u32 = 38;
const DAMP: u32 = 700;
const INITIAL_BIAS: u32 = 72;
const INITIAL_CODE_POINT: u32 = 128;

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
    use super::is_host_name;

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
