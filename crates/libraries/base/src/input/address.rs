//! Parses network addresses without resolving names. An error describes the expected input.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::trim;

const PORT_EXPECTED: &str = "HOST:PORT with a port from 0 to 65535";

/// Parses an address to listen on. A port alone means loopback; `*:PORT` means all IPv4 interfaces.
/// An empty host is refused, because it is often an unset variable.
pub fn listen(text: &str) -> Result<SocketAddr, &'static str> {
    let text = trim(text).to_ascii_lowercase();
    let text = text
        .strip_prefix("http://")
        .unwrap_or(&text)
        .trim_end_matches('/');
    if text.contains('/') {
        return Err("HOST:PORT without a scheme or path; TLS has its own settings");
    }
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    let (host, port) = text.rsplit_once(':').unwrap_or(("localhost", text));
    let port = port.trim().parse().map_err(|_| PORT_EXPECTED)?;
    let ip: IpAddr = match host.trim() {
        "localhost" => Ipv4Addr::LOCALHOST.into(),
        "*" => Ipv4Addr::UNSPECIFIED.into(),
        host => host.parse().map(IpAddr::V4).map_err(
            |_| "localhost or an IP address before the port, as in 0.0.0.0:4599 or [::1]:4599",
        )?,
    };
    Ok(SocketAddr::new(ip, port))
}

/// Normalizes the address of a TCP server to `HOST:PORT`.
pub fn remote(text: &str, default_port: Option<u16>) -> Result<String, &'static str> {
    let text = trim(text);
    let text = text
        .strip_prefix("tcp://")
        .unwrap_or(text)
        .trim_end_matches('/');
    if text.contains('/') {
        return Err("HOST:PORT of a TCP server, without a scheme or path");
    }
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port))
            if (host.ends_with(':') || port.parse::<u16>().is_err())
                && text.parse::<Ipv6Addr>().is_ok() =>
        {
            (format!("[{text}]"), default_port)
        }
        Some((host, port)) if !text.ends_with(']') => (host.to_owned(), port.trim().parse().ok()),
        _ => (text.to_owned(), default_port),
    };
    if host.is_empty() || host.contains([' ', ',']) {
        return Err("HOST:PORT with exactly one host");
    }
    Ok(format!("{host}:{}", port.ok_or(PORT_EXPECTED)?))
}
