//! The bodies of successful responses. Each `decode` checks the form of a body and skips unknown
//! members. The client must still compare the response with its request.

use strongroom_aws::json::Json;
use strongroom_base::Secret;

use crate::ciphertext::Ciphertext;
use crate::error::Invalid;
use crate::members::{self, Members, Output, write_object};

/// The only key spec that KMS accepts.
pub const AES_256: &str = "AES_256";
/// The usage of a key that can encrypt.
pub const USAGE_ENCRYPT: &str = "ENCRYPT";
/// The usage of a key that can decrypt.
pub const USAGE_DECRYPT: &str = "DECRYPT";

/// The maximum number of entries in `keyUsage` and `ekmFleetDetails`.
const ENTRIES_MAX: usize = 10;

const KEY_USAGE: &str = "keyUsage";
const KEY_STATUS: &str = "keyStatus";
const INTEGRITY_VALUE: &str = "ciphertextDataIntegrityValue";
const FLEET: &str = "ekmFleetDetails";
const HEALTH: &str = "healthStatus";

/// The response to GetKeyMetadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyMetadata {
    /// The type of the key, such as [`AES_256`].
    pub key_spec: String,
    /// The operations that the key permits, at most ten.
    pub key_usage: Vec<String>,
    /// Whether the status is `ENABLED` rather than `DISABLED`.
    pub is_enabled: bool,
}

/// The response to Encrypt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encrypted {
    /// The ciphertext.
    pub ciphertext: Ciphertext,
    /// The proxy's [`Ciphertext::integrity_value`], if the request asked for it.
    pub integrity_value: Option<[u8; 32]>,
}

/// The response to Decrypt.
pub struct Decrypted {
    /// The decrypted data.
    pub plaintext: Secret<Vec<u8>>,
}

/// The response to GetHealthStatus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HealthStatus {
    /// The number of proxies, at least one.
    pub fleet_size: u32,
    /// The vendor of the proxy.
    pub proxy_vendor: String,
    /// The product name and version of the proxy.
    pub proxy_model: String,
    /// The vendor of the key managers.
    pub key_manager_vendor: String,
    /// One to ten key managers.
    pub key_managers: Vec<KeyManager>,
}

/// An external key manager behind a proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyManager {
    /// An identifier that is unique in its cluster.
    pub id: String,
    /// The product name and version.
    pub model: String,
    /// The result of the health check.
    pub health: Health,
}

/// The health of an external key manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// Healthy.
    Active,
    /// Unhealthy, but able to serve requests.
    Degraded,
    /// Unable to serve requests.
    Unavailable,
}

impl KeyMetadata {
    /// Parses a response body.
    ///
    /// # Errors
    /// The first reason for which the body is [`Invalid`].
    pub fn decode(body: &[u8]) -> Result<Self, Invalid> {
        Members::parse(body, |members| {
            let usage = entries(members, KEY_USAGE)?.iter();
            let usage = usage.map(|usage| members::text(KEY_USAGE, usage).map(str::to_owned));
            Ok(Self {
                key_spec: members.text("keySpec")?.to_owned(),
                key_usage: usage.collect::<Result<_, _>>()?,
                is_enabled: match members.text(KEY_STATUS)? {
                    "ENABLED" => true,
                    "DISABLED" => false,
                    _ => return Err(Invalid::Malformed(KEY_STATUS, "ENABLED or DISABLED")),
                },
            })
        })
    }

    /// Returns the response body.
    pub fn encode(&self) -> Vec<u8> {
        let status = match self.is_enabled {
            true => "ENABLED",
            false => "DISABLED",
        };
        write_object(|out| {
            out.text("keySpec", &self.key_spec);
            out.texts(KEY_USAGE, &self.key_usage);
            out.text(KEY_STATUS, status);
        })
    }
}

impl Encrypted {
    /// Parses a response body.
    ///
    /// # Errors
    /// The first reason for which the body is [`Invalid`].
    pub fn decode(body: &[u8]) -> Result<Self, Invalid> {
        Members::parse(body, |members| {
            let value = members.optional_bytes(INTEGRITY_VALUE)?;
            let value = value.map(<[u8; 32]>::try_from).transpose();
            Ok(Self {
                ciphertext: Ciphertext::read(members)?,
                integrity_value: value
                    .map_err(|_| Invalid::Malformed(INTEGRITY_VALUE, "32 bytes long"))?,
            })
        })
    }

    /// Returns the response body.
    pub fn encode(&self) -> Vec<u8> {
        write_object(|out| {
            self.ciphertext.write(out);
            if let Some(value) = &self.integrity_value {
                out.bytes(INTEGRITY_VALUE, value);
            }
        })
    }
}

impl Decrypted {
    /// Parses a response body.
    ///
    /// # Errors
    /// The first reason for which the body is [`Invalid`].
    pub fn decode(body: &[u8]) -> Result<Self, Invalid> {
        let plaintext = Members::parse(body, |members| members.bytes("plaintext"))?;
        Ok(Self {
            plaintext: Secret::new(plaintext),
        })
    }

    /// Returns the response body.
    pub fn encode(&self) -> Secret<Vec<u8>> {
        Secret::new(write_object(|out| {
            out.bytes("plaintext", self.plaintext.expose());
        }))
    }
}

impl HealthStatus {
    /// Parses a response body.
    ///
    /// # Errors
    /// The first reason for which the body is [`Invalid`].
    pub fn decode(body: &[u8]) -> Result<Self, Invalid> {
        Members::parse(body, |members| {
            let fleet = entries(members, FLEET)?;
            if fleet.is_empty() {
                return Err(Invalid::Malformed(FLEET, "a non-empty array"));
            }
            let fleet = fleet.iter();
            let fleet = fleet.map(|entry| KeyManager::read(Members::of(FLEET, entry)?));
            Ok(Self {
                fleet_size: members.positive_integer("xksProxyFleetSize")?,
                proxy_vendor: members.text("xksProxyVendor")?.to_owned(),
                proxy_model: members.text("xksProxyModel")?.to_owned(),
                key_manager_vendor: members.text("ekmVendor")?.to_owned(),
                key_managers: fleet.collect::<Result<_, _>>()?,
            })
        })
    }

    /// Returns the response body, with the first ten key managers.
    pub fn encode(&self) -> Vec<u8> {
        let fleet = self.key_managers.get(..ENTRIES_MAX);
        let fleet = fleet.unwrap_or(&self.key_managers);
        write_object(|out| {
            out.integer("xksProxyFleetSize", self.fleet_size);
            out.text("xksProxyVendor", &self.proxy_vendor);
            out.text("xksProxyModel", &self.proxy_model);
            out.text("ekmVendor", &self.key_manager_vendor);
            out.objects(FLEET, fleet, KeyManager::write);
        })
    }
}

impl KeyManager {
    fn read(members: Members<'_>) -> Result<Self, Invalid> {
        let sent = members.text(HEALTH)?;
        let known = [Health::Active, Health::Degraded, Health::Unavailable];
        let health = known.into_iter().find(|health| health.as_str() == sent);
        Ok(Self {
            id: members.text("id")?.to_owned(),
            model: members.text("model")?.to_owned(),
            health: health.ok_or(Invalid::Malformed(HEALTH, "a known status"))?,
        })
    }

    fn write(&self, out: &mut Output<'_>) {
        out.text("id", &self.id);
        out.text("model", &self.model);
        out.text(HEALTH, self.health.as_str());
    }
}

impl Health {
    fn as_str(self) -> &'static str {
        match self {
            Self::Active => "ACTIVE",
            Self::Degraded => "DEGRADED",
            Self::Unavailable => "UNAVAILABLE",
        }
    }
}

fn entries<'j>(members: Members<'j>, name: &'static str) -> Result<&'j [Json<'j>], Invalid> {
    match members.array(name)? {
        entries if entries.len() <= ENTRIES_MAX => Ok(entries),
        _ => Err(Invalid::Malformed(name, "an array of at most 10 entries")),
    }
}
