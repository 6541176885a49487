//! The seed.yaml of local-kms (nsmithuk/local-kms, README, "Seeding file format"), in each of the forms that its versions read. Its
//! keys are in one account and Region.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use serde::Deserialize;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Value, json};
use serde_saphyr::Spanned;
use strongroom_aws::time::typed;
use strongroom_base::id::{AccountId, Region};
use strongroom_base::pem::Error as PemError;
use strongroom_base::{Secret, UnixMillis, input};
use strongroom_core::keys::chosen::{self, ChosenKey, Material, Rotation};
use strongroom_server::development::seeds::{KeyName, Seed, SeededKey};

use super::{Source, alias_name, of_hex, of_pem, told};
use crate::BoxError;
use crate::config::documents;
use crate::input::fields;

/// KMS API, EnableKeyRotation: the default period.
const PERIOD_DAYS: u32 = 365;
const SYMMETRIC: &str = "SYMMETRIC_DEFAULT";

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct File {
    #[serde(default)]
    #[expect(dead_code, reason = "the form of the keys tells the version")]
    version: IgnoredAny,
    #[serde(default)]
    keys: Keys,
    #[serde(default, deserialize_with = "fields::or_empty")]
    aliases: Vec<Alias>,
}

/// The keys by their kinds, or in one list, as the oldest and the newest versions of local-kms have them.
enum Keys {
    ByKind(ByKind),
    Listed(Vec<Key>),
}

impl Default for Keys {
    fn default() -> Self {
        Self::Listed(Vec::new())
    }
}

impl<'de> Deserialize<'de> for Keys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Either;
        impl<'de> Visitor<'de> for Either {
            type Value = Keys;

            fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.write_str("a map of key types, or a list of keys")
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Keys, A::Error> {
                ByKind::deserialize(MapAccessDeserializer::new(map)).map(Keys::ByKind)
            }

            fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Keys, A::Error> {
                Vec::deserialize(SeqAccessDeserializer::new(list)).map(Keys::Listed)
            }

            fn visit_unit<E>(self) -> Result<Keys, E> {
                Ok(Keys::default())
            }
        }
        deserializer.deserialize_any(Either)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct ByKind {
    #[serde(default, deserialize_with = "fields::or_empty")]
    symmetric: Symmetric,
    #[serde(default, deserialize_with = "fields::or_empty")]
    asymmetric: Asymmetric,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Symmetric {
    #[serde(default, deserialize_with = "fields::or_empty")]
    aes: Vec<Key>,
    #[serde(default, deserialize_with = "fields::or_empty")]
    hmac: Vec<Key>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Asymmetric {
    #[serde(default, deserialize_with = "fields::or_empty")]
    rsa: Vec<Key>,
    #[serde(default, deserialize_with = "fields::or_empty")]
    ecc: Vec<Key>,
}

/// A key of any kind, in any form.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Key {
    key_id: Option<Spanned<String>>,
    #[serde(default, deserialize_with = "fields::or_empty")]
    metadata: Metadata,
    #[serde(default, deserialize_with = "fields::or_empty")]
    backing_keys: Vec<String>,
    #[serde(default, deserialize_with = "fields::optional")]
    private_key_pem: Option<String>,
    material: Option<KeyMaterial>,
    #[serde(default, deserialize_with = "fields::optional")]
    next_key_rotation: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct KeyMaterial {
    #[serde(default, deserialize_with = "fields::or_empty")]
    backing_keys: Vec<String>,
    #[serde(default, deserialize_with = "fields::optional")]
    private_key_pem: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Metadata {
    key_id: Option<Spanned<String>>,
    description: Option<String>,
    #[serde(default, deserialize_with = "fields::constant")]
    origin: Option<String>,
    #[serde(default, deserialize_with = "fields::constant")]
    key_spec: Option<String>,
    #[serde(default, deserialize_with = "fields::constant")]
    key_usage: Option<String>,
    #[serde(default)]
    #[expect(dead_code, reason = "local-kms enables every key of a seed")]
    enabled: IgnoredAny,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Alias {
    alias_name: String,
    target_key_id: Spanned<String>,
}

pub(super) fn read(source: &Source<'_>, home: (AccountId, &Region)) -> Result<Seed, BoxError> {
    let file: Option<File> =
        documents::from_yaml(source.path, source.text).map_err(|fault| told(&fault))?;
    let file = file.unwrap_or_default();
    let reading = Reading { source, home };
    let mut keys: Vec<SeededKey> = match file.keys {
        Keys::Listed(keys) => reading.all(keys, Kind::Told)?,
        Keys::ByKind(ByKind {
            symmetric: Symmetric { aes, hmac },
            asymmetric: Asymmetric { rsa, ecc },
        }) => {
            let mut keys = reading.all(aes, Kind::Symmetric)?;
            keys.extend(reading.all(hmac, Kind::Hmac)?);
            keys.extend(reading.all(rsa, Kind::Pair)?);
            keys.extend(reading.all(ecc, Kind::Pair)?);
            keys
        }
    };
    let ids = keys.iter_mut().map(|key| {
        let id = key.name.id.as_str().to_ascii_lowercase();
        (id, &mut key.aliases)
    });
    let mut aliases_by_id: HashMap<String, &mut Vec<String>> = ids.collect();
    for alias in file.aliases {
        let target = &alias.target_key_id;
        // It may be an ARN.
        let id = input::trim(&target.value)
            .rsplit('/')
            .next()
            .unwrap_or_default();
        let known = aliases_by_id.get_mut(&id.to_ascii_lowercase());
        let missing = || format!("{}: the file has no such key", reading.place(target));
        known
            .ok_or_else(missing)?
            .push(alias_name(&alias.alias_name));
    }
    Ok(Seed {
        people: Vec::new(),
        secrets: Vec::new(),
        parameters: Vec::new(),
        keys: keys.into_iter().map(Arc::new).collect(),
    })
}

/// What the place of a key in the file says of it.
#[derive(Clone, Copy)]
enum Kind {
    Symmetric,
    Hmac,
    Pair,
    /// Its KeySpec tells; a key without one is symmetric.
    Told,
}

/// A file that is read, and where its keys will be.
struct Reading<'r> {
    source: &'r Source<'r>,
    home: (AccountId, &'r Region),
}

impl Reading<'_> {
    fn place(&self, text: &Spanned<String>) -> String {
        self.source.line(text.referenced.line())
    }

    fn all(&self, keys: Vec<Key>, kind: Kind) -> Result<Vec<SeededKey>, BoxError> {
        keys.into_iter().map(|key| self.key(key, kind)).collect()
    }

    fn key(&self, mut key: Key, kind: Kind) -> Result<SeededKey, BoxError> {
        let id = key.key_id.take().or(key.metadata.key_id.take());
        let id = id.ok_or_else(|| {
            let path = self.source.path.display();
            format!("the seed {path}: a key has no KeyId")
        })?;
        let place = self.place(&id);
        let fault = |reason: &str| format!("{place}: {reason}");
        if let Some(material) = key.material.take() {
            key.backing_keys.extend(material.backing_keys);
            key.private_key_pem = key.private_key_pem.or(material.private_key_pem);
        }
        let (spec, materials) = key.material(kind).map_err(fault)?;
        let rotation = key.rotation().map_err(fault)?;
        let name = KeyName {
            account: self.home.0,
            region: self.home.1.clone(),
            id: input::trim(&id.value)
                .parse()
                .map_err(|_| fault("KeyId must be a UUID"))?,
        };
        Ok(SeededKey {
            chosen: Arc::new(ChosenKey::new(name.id.clone(), materials, rotation)),
            name,
            creation: key.metadata.creation(&spec),
            aliases: Vec::new(),
            grants: Vec::<Value>::new(),
            place,
        })
    }
}

impl Key {
    /// The KeySpec, and the materials, oldest first.
    fn material(&self, kind: Kind) -> Result<(String, Vec<Material>), &'static str> {
        let told = self.metadata.key_spec.as_deref();
        let is_pair = match kind {
            Kind::Pair => true,
            Kind::Symmetric | Kind::Hmac => false,
            Kind::Told => told.is_some_and(|spec| spec != SYMMETRIC && !spec.starts_with("HMAC_")),
        };
        if is_pair {
            let (spec, material) = self.pair()?;
            return Ok((spec.to_owned(), vec![material]));
        }
        if self.private_key_pem.is_some() {
            return Err("a symmetric key takes BackingKeys, not PrivateKeyPem");
        }
        let secrets = self.backing_keys.iter().map(|key| of_hex(key));
        let secrets: Option<Vec<Material>> = secrets.collect();
        let mut secrets = secrets.ok_or("BackingKeys must be hexadecimal")?;
        let spec = match (kind, told) {
            (Kind::Hmac, None) => hmac_spec(secrets.first())?,
            (Kind::Symmetric, _) | (_, None) => SYMMETRIC,
            (_, Some(spec)) => spec,
        };
        if secrets.is_empty() && self.metadata.origin.as_deref() != Some("EXTERNAL") {
            secrets.push(Material::Derived(Secret::new(String::new())));
        }
        Ok((spec.to_owned(), secrets))
    }

    fn pair(&self) -> Result<(&'static str, Material), &'static str> {
        const UNFIT: &str = "PrivateKeyPem must be an RSA private key, or an EC private key on a \
             curve that KMS supports";
        let pem = self.private_key_pem.as_deref();
        let material =
            of_pem(pem.ok_or("PrivateKeyPem is missing")?).map_err(|error| match error {
                PemError::NoPrivateKey => UNFIT,
                _ => error.reason(),
            })?;
        let spec = match &material {
            Material::Given(der) => chosen::spec_of(der.expose()),
            Material::Derived(_) => None,
        };
        Ok((spec.ok_or(UNFIT)?, material))
    }

    fn rotation(&self) -> Result<Option<Rotation>, &'static str> {
        let Some(date) = &self.next_key_rotation else {
            return Ok(None);
        };
        let next = instant(date).ok_or("NextKeyRotation must be an ISO 8601 date")?;
        Ok(Some(Rotation {
            period_days: PERIOD_DAYS,
            next: Some(UnixMillis(next.as_millisecond())),
        }))
    }
}

/// A date of YAML 1.1: without an offset it is of UTC, without a time it is midnight.
fn instant(date: &str) -> Option<Timestamp> {
    let with_offset = typed::time(date)
        .ok()
        .and_then(|time| Timestamp::from_millisecond(time.0).ok());
    with_offset.or_else(|| {
        let date: DateTime = date.parse().ok()?;
        date.to_zoned_datetime(TimeZone::UTC)
            .as_ref()
            .ok()
            .map(ZonedDateTime::timestamp)
    })
}

/// The KeySpec of an HMAC key as long as `material`.
fn hmac_spec(material: Option<&Material>) -> Result<&'static str, &'static str> {
    let length = match material {
        Some(Material::Given(secret)) => secret.expose().len(),
        Some(Material::Derived(_)) | None => 0,
    };
    match length {
        28 => Ok("HMAC_224"),
        32 => Ok("HMAC_256"),
        48 => Ok("HMAC_384"),
        64 => Ok("HMAC_512"),
        _ => Err("an HMAC key without a KeySpec must have 28, 32, 48 or 64 bytes"),
    }
}

impl Metadata {
    /// The input of CreateKey.
    fn creation(self, spec: &str) -> Value {
        let usual = match spec {
            SYMMETRIC => "ENCRYPT_DECRYPT",
            _ if spec.starts_with("HMAC_") => "GENERATE_VERIFY_MAC",
            _ => "SIGN_VERIFY",
        };
        json!({
            "KeySpec": spec,
            "KeyUsage": self.key_usage.as_deref().unwrap_or(usual),
            "Origin": self.origin.as_deref().unwrap_or("AWS_KMS"),
            "Description": self.description.unwrap_or_default(),
        })
    }
}

#[cfg(test)]
mod tests;
