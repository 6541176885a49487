//! The forward proxy of this process. Only TLS passes through it, in a tunnel (RFC 9110 §9.3.6), so
//! it sees no request. No message repeats its URL, which may contain a password.

mod exemption;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::StatusCode;
use http::uri::Authority;
use strongroom_aws::s3::address::percent_decode;
use strongroom_base::{FileFault, Secret, input, saved};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

pub use exemption::Exemption;

/// Shorter than the limit for the whole connection, so that the error names the proxy.
const TUNNEL_TIME_MAX: Duration = Duration::from_secs(8);
const HEAD_BYTES_MAX: u64 = 16 * 1024;
const CREDENTIALS_BYTES_MAX: u64 = 4096;

static PROXY: OnceLock<Option<Proxy>> = OnceLock::new();

/// An HTTP proxy, and the hosts that are reached without it.
pub struct Proxy {
    /// `host:port`. An invalid variable fails only the connections that need the proxy.
    address: Result<String, InvalidProxy>,
    login: Option<Login>,
    exemptions: Vec<Exemption>,
}

/// The source of `USER:PASSWORD`.
enum Login {
    Fixed(Secret<String>),
    /// Read for each connection, so that a new password needs no restart.
    File(PathBuf),
}

/// Why the URL of a proxy is unusable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidProxy {
    /// Its scheme is not `http`.
    #[error("only http:// proxies are supported; they also carry https connections")]
    Scheme,
    /// It is not a host with an optional port.
    #[error("expected a URL without a path, such as http://proxy.example.com:3128")]
    Address,
    /// A setting contains a user name.
    #[error("move USER:PASSWORD from the URL to the proxy's credentials file")]
    Password,
}

/// Sets the proxy for every https [`Endpoint`](crate::Endpoint) of this process. Only the first
/// call counts; until then, connections are direct.
pub fn set_proxy(proxy: Option<Proxy>) {
    PROXY.get_or_init(|| proxy);
}

pub(crate) fn current() -> Option<&'static Proxy> {
    PROXY.get()?.as_ref()
}

impl Proxy {
    /// Creates the proxy of a setting. `credentials` names a file with `USER:PASSWORD`.
    ///
    /// # Errors
    /// If `url` is not `http://host:port`.
    pub fn new(
        url: &str,
        credentials: Option<PathBuf>,
        exemptions: Vec<Exemption>,
    ) -> Result<Self, InvalidProxy> {
        let (address, None) = parse_url(url)? else {
            return Err(InvalidProxy::Password);
        };
        Ok(Self {
            address: Ok(address),
            login: credentials.map(Login::File),
            exemptions,
        })
    }

    /// Returns the proxy of `HTTPS_PROXY` and `NO_PROXY`, which `variable` looks up. As in curl and
    /// the AWS CLI, the lower-case names take precedence.
    pub fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Option<Self> {
        let either = |name: &str| variable(name).or_else(|| variable(&name.to_ascii_uppercase()));
        let url = either("https_proxy").filter(|url| !input::trim(url).is_empty())?;
        let (address, login) = match parse_url(&url) {
            Ok((address, login)) => (Ok(address), login),
            Err(error) => (Err(error), None),
        };
        // Other programs share the variable, and may understand entries that this one does not.
        let list = either("no_proxy").unwrap_or_default();
        let exemptions = list
            .split([',', ' '])
            .filter_map(Exemption::parse)
            .collect();
        Some(Self {
            address,
            login,
            exemptions,
        })
    }

    /// Reads the file of credentials, if there is one.
    ///
    /// # Errors
    /// If the file is unusable.
    pub fn check_credentials(&self) -> Result<(), FileFault> {
        self.authorization().map(drop)
    }

    pub(crate) fn is_exempt(&self, host: &str, port: u16) -> bool {
        exemption::is_exempt(&self.exemptions, host, port)
    }

    /// Opens a tunnel to `host`, which the proxy resolves. An error names the proxy and the cause.
    pub(crate) async fn tunnel(&self, host: &str, port: u16) -> io::Result<TcpStream> {
        let address = self
            .address
            .as_ref()
            .map_err(|error| io::Error::other(format!("HTTPS_PROXY: {error}")))?;
        let target = match host.contains(':') {
            true => format!("[{host}]:{port}"),
            false => format!("{host}:{port}"),
        };
        timeout(TUNNEL_TIME_MAX, self.connect(address, &target))
            .await
            .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
            .map_err(|cause| {
                io::Error::other(format!(
                    "the proxy {address} opened no tunnel to {target}: {cause}"
                ))
            })
    }

    async fn connect(&self, address: &str, target: &str) -> io::Result<TcpStream> {
        let authorization = self.authorization().map_err(io::Error::other)?;
        let request = Secret::new(format!(
            "CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{}\r\n",
            authorization.expose()
        ));
        let mut stream = TcpStream::connect(address).await.map_err(|error| {
            io::Error::other(format!("the proxy itself is unreachable: {error}"))
        })?;
        stream.write_all(request.expose().as_bytes()).await?;
        let status = read_status(&mut stream).await?;
        let remedy = match status.as_u16() {
            200..300 => return Ok(stream),
            401 | 407 => "it needs a valid user name and password (Basic authentication)",
            403 => "it must allow CONNECT to this host and port",
            _ => "check that it can reach this host and port",
        };
        let status = status.as_u16();
        Err(io::Error::other(format!("HTTP status {status}; {remedy}")))
    }

    /// Returns the header line of RFC 7617, or nothing.
    fn authorization(&self) -> Result<Secret<String>, FileFault> {
        let line = |login: &Secret<String>| {
            let encoded = Secret::new(STANDARD.encode(login.expose()));
            format!("Proxy-Authorization: Basic {}\r\n", encoded.expose())
        };
        Ok(Secret::new(match &self.login {
            None => String::new(),
            Some(Login::Fixed(login)) => line(login),
            Some(Login::File(path)) => line(&read_login(path)?),
        }))
    }
}

/// Parses `[http://][user:password@]host[:port][/]` into an address and a login.
fn parse_url(url: &str) -> Result<(String, Option<Login>), InvalidProxy> {
    let url = input::trim(url);
    let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
    if !scheme.eq_ignore_ascii_case("http") {
        return Err(InvalidProxy::Scheme);
    }
    let (login, address) = rest.rsplit_once('@').unzip();
    let address = address.unwrap_or(rest).trim_end_matches('/');
    let authority: Authority = address.parse().map_err(|_| InvalidProxy::Address)?;
    let address = match authority.port_u16() {
        Some(1..) if !authority.host().is_empty() => address.to_owned(),
        None if authority.host() == address => format!("{address}:80"),
        _ => return Err(InvalidProxy::Address),
    };
    let login = login.map(|login| {
        let separator = if login.contains(':') { "" } else { ":" };
        let decoded = percent_decode(login).unwrap_or(login.into());
        Login::Fixed(Secret::new(format!("{decoded}{separator}")))
    });
    Ok((address, login))
}

fn read_login(path: &Path) -> Result<Secret<String>, FileFault> {
    let file = File::open(path)
        .map_err(|error| FileFault::unopened("the proxy's credentials file", path, &error))?;
    let text = saved::read_text(file, CREDENTIALS_BYTES_MAX)
        .map_err(|error| FileFault::unreadable(path, &error))?;
    let login = text.expose().trim_matches(['\r', '\n']);
    if !login.contains(':') || login.contains(char::is_control) {
        return Err(FileFault::new(path, "expected USER:PASSWORD on one line"));
    }
    Ok(Secret::new(login.to_owned()))
}

/// Reads the head of the final response. The buffer takes nothing from the tunnel, because a TLS
/// server waits for its client.
async fn read_status(stream: &mut TcpStream) -> io::Result<StatusCode> {
    let invalid = || io::Error::other("it sent no valid HTTP response");
    let mut lines = BufReader::new(stream.take(HEAD_BYTES_MAX)).split(b'\n');
    loop {
        let line = lines.next_segment().await?.ok_or_else(invalid)?;
        let status = line
            .strip_prefix(b"HTTP/1.")
            .and_then(|rest| rest.split(u8::is_ascii_whitespace).nth(1))
            .and_then(|code| StatusCode::from_bytes(code).ok())
            .ok_or_else(invalid)?;
        while !lines
            .next_segment()
            .await?
            .ok_or_else(invalid)?
            .trim_ascii()
            .is_empty()
        {}
        if !status.is_informational() {
            return Ok(status);
        }
    }
}

#[cfg(test)]
mod tests;
