//! What distinguishes a node from the others: its name, zone and address. Each can come from the
//! environment, so that all nodes share one configuration.

use std::env::VarError;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use super::Configured;
use crate::BoxError;

const NAME_VARIABLE: &str = "STRONGROOM_NODE_NAME";
const ZONE_VARIABLE: &str = "STRONGROOM_NODE_ZONE";
const ADDRESS_VARIABLE: &str = "STRONGROOM_NODE_ADDRESS";
const BOOT_ID_VARIABLE: &str = "STRONGROOM_BOOT_ID";
const BOOT_ID_FILE: &str = "/proc/sys/kernel/random/boot_id";
const NAME_BYTES_MAX: usize = 64;
const HOST_BYTES_MAX: usize = 253;

pub(crate) struct Identity {
    pub(crate) name: String,
    pub(crate) zone: Option<String>,
    /// Where other nodes reach the node link, as `HOST:PORT`.
    pub(crate) address: String,
}

impl Configured {
    /// Returns this node's identity, from the table and the environment.
    pub(crate) fn identity(&self) -> Result<Identity, BoxError> {
        self.identity_from(&variable)
    }

    /// Checks the identity of a server whose unit also reads variables from `file`, if it exists.
    pub(crate) fn check_identity(&self, file: &Path) -> Result<(), BoxError> {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let lookup = |name: &str| {
            let mut assignments = text.lines().filter_map(|line| line.split_once('='));
            let Some((_, value)) = assignments.rfind(|(key, _)| key.trim() == name) else {
                return variable(name);
            };
            let value = value.trim().trim_matches(['"', '\'']);
            Ok((!value.is_empty()).then(|| value.to_owned()))
        };
        self.identity_from(&lookup).map(drop)
    }

    fn identity_from(
        &self,
        variable: &dyn Fn(&str) -> Result<Option<String>, BoxError>,
    ) -> Result<Identity, BoxError> {
        let name = either(
            "name",
            self.name.as_deref(),
            NAME_VARIABLE,
            variable(NAME_VARIABLE)?,
        )?;
        let name = name.ok_or_else(|| {
            format!("this node has no name; set {NAME_VARIABLE}, or `name` in [cluster]")
        })?;
        check_name(NAME_VARIABLE, &name)?;
        let zone = either(
            "zone",
            self.zone.as_deref(),
            ZONE_VARIABLE,
            variable(ZONE_VARIABLE)?,
        )?;
        zone.as_deref()
            .map_or(Ok(()), |it| check_name(ZONE_VARIABLE, it))?;
        let address = variable(ADDRESS_VARIABLE)?.map(|it| with_port(&it, self.listen.port()));
        let address = either(
            "advertise",
            self.advertise.as_deref(),
            ADDRESS_VARIABLE,
            address,
        )?;
        let address = address.unwrap_or_else(|| self.listen.to_string());
        check_address(&address)?;
        Ok(Identity {
            name,
            zone,
            address,
        })
    }
}

/// Returns the value of a variable; a blank one counts as absent.
pub(in crate::config) fn variable(name: &str) -> Result<Option<String>, BoxError> {
    #[expect(
        clippy::disallowed_methods,
        reason = "the environment is the documented source"
    )]
    let value = std::env::var(name);
    match value {
        Ok(value) => Ok(Some(value.trim().to_owned()).filter(|it| !it.is_empty())),
        Err(VarError::NotPresent) => Ok(None),
        Err(VarError::NotUnicode(_)) => {
            Err(format!("{name} is not valid UTF-8; correct it").into())
        }
    }
}

fn either(
    setting: &str,
    configured: Option<&str>,
    variable: &str,
    value: Option<String>,
) -> Result<Option<String>, BoxError> {
    match (configured, value) {
        (Some(configured), Some(value)) if configured != value => Err(format!(
            "[cluster] {setting} is {configured:?}, but {variable} is {value:?}; remove one of them"
        )
        .into()),
        (configured, value) => Ok(value.or(configured.map(str::to_owned))),
    }
}

/// Appends `port` to an address that has none.
fn with_port(address: &str, port: u16) -> String {
    let bare = address
        .strip_prefix('[')
        .and_then(|it| it.strip_suffix(']'));
    match bare.unwrap_or(address).parse::<IpAddr>() {
        Ok(ip) => SocketAddr::new(ip, port).to_string(),
        Err(_) if address.contains(':') => address.to_owned(),
        Err(_) => format!("{address}:{port}"),
    }
}

/// Returns whether `address` is a `HOST:PORT` to which a node can connect.
pub(super) fn is_address(address: &str) -> bool {
    match address.parse::<SocketAddr>() {
        Ok(address) => !address.ip().is_unspecified() && address.port() != 0,
        Err(_) => address.rsplit_once(':').is_some_and(|(host, port)| {
            let is_port = port.parse::<u16>().is_ok_and(|port| port != 0);
            is_word(host, HOST_BYTES_MAX) && is_port
        }),
    }
}

pub(super) fn check_address(address: &str) -> Result<(), BoxError> {
    match is_address(address) {
        true => Ok(()),
        false => Err(format!(
            "other nodes cannot connect to {address:?}; set [cluster] advertise to this machine's \
             HOST:PORT, or {ADDRESS_VARIABLE} to its HOST"
        )
        .into()),
    }
}

pub(crate) fn check_name(setting: &str, name: &str) -> Result<(), BoxError> {
    match is_word(name, NAME_BYTES_MAX) {
        true => Ok(()),
        false => Err(format!(
            "{setting} must be 1 to {NAME_BYTES_MAX} letters, digits, dots, hyphens or underscores"
        )
        .into()),
    }
}

fn is_word(text: &str, bytes_max: usize) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    (1..=bytes_max).contains(&text.len()) && text.chars().all(is_allowed)
}

/// Returns the kernel's boot ID. `ProcSubset=pid` hides its file, so the unit passes it.
pub(crate) fn boot_id() -> Result<Option<Vec<u8>>, BoxError> {
    let given = variable(BOOT_ID_VARIABLE)?.map(|text| {
        parse_boot_id(&text).ok_or_else(|| {
            format!("{BOOT_ID_VARIABLE} must have 32 hexadecimal digits; set it to %b in the unit, or unset it")
        })
    });
    let read = std::fs::read_to_string(BOOT_ID_FILE).ok();
    Ok(read
        .as_deref()
        .and_then(parse_boot_id)
        .or(given.transpose()?))
}

fn parse_boot_id(text: &str) -> Option<Vec<u8>> {
    strongroom_base::hex::decode(&text.trim().replace('-', "")).filter(|id| id.len() == 16)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_boot_id_has_the_form_of_the_kernel_or_of_systemd() {
        for text in ["abababab-abab-abab-abab-abababababab\n", &"ab".repeat(16)] {
            assert_eq!(parse_boot_id(text), Some(vec![0xab; 16]));
        }
        for text in ["%b", "-", "abab"] {
            assert_eq!(parse_boot_id(text), None);
        }
    }

    #[test]
    fn an_address_without_a_port_gets_that_of_the_link() {
        for (given, complete) in [
            ("10.0.0.1", "10.0.0.1:4601"),
            ("10.0.0.1:7", "10.0.0.1:7"),
            ("fd00::1", "[fd00::1]:4601"),
            ("[fd00::1]", "[fd00::1]:4601"),
            ("[fd00::1]:7", "[fd00::1]:7"),
            ("a.example.com", "a.example.com:4601"),
        ] {
            assert_eq!(with_port(given, 4601), complete);
            assert!(is_address(complete));
        }
        for given in ["0.0.0.0", "::", "a:b", "a b", "http://a"] {
            assert!(!is_address(&with_port(given, 4601)), "{given}");
        }
    }
}
