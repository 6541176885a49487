//! Seeds in TOML. The words are those of the API, and what they may say is decided there.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use strongroom_base::Secret;
use strongroom_base::id::AccountId;
use strongroom_base::input::{account_id, region, trim};
use strongroom_base::pem::Error as PemError;
use strongroom_core::keys::chosen::{ChosenAccessKey, ChosenKey, Material, Rotation};
use strongroom_server::development::seeds::{
    KeyName, ParameterName, People, Seed, SeededAccessKey, SeededKey, SeededParameter,
    SeededSecret, SeededUser,
};
use toml::Spanned;

use super::{DEFAULT_REGION, Source, alias_name, of_hex, of_pem, told};
use crate::BoxError;
use crate::config::documents;
use crate::input::{self, fields};

/// IAM API, accessKeyIdType.
const ACCESS_KEY_ID_LENGTHS: std::ops::RangeInclusive<usize> = 16..=128;
/// What the key process takes in, in bytes.
const SECRET_LENGTHS: std::ops::RangeInclusive<usize> = 1..=128;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    account: Vec<Account>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Account {
    id: Spanned<fields::Scalar>,
    #[serde(default)]
    access_key: Vec<AccessKey>,
    #[serde(default)]
    user: Vec<User>,
    #[serde(default)]
    key: Vec<Key>,
    #[serde(default)]
    secret: Vec<StoredSecret>,
    #[serde(default)]
    parameter: Vec<Parameter>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AccessKey {
    id: Spanned<String>,
    secret: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct User {
    name: Spanned<String>,
    #[serde(default)]
    policies: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "fields::trimmed_list")]
    managed_policies: Vec<String>,
    #[serde(default)]
    access_key: Vec<AccessKey>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Key {
    id: Spanned<String>,
    #[serde(default, deserialize_with = "fields::optional")]
    region: Option<String>,
    #[serde(default, deserialize_with = "fields::constant")]
    spec: Option<String>,
    #[serde(default, deserialize_with = "fields::constant")]
    usage: Option<String>,
    #[serde(default, deserialize_with = "fields::constant")]
    origin: Option<String>,
    multi_region: Option<bool>,
    description: Option<String>,
    policy: Option<String>,
    bypass_policy_lockout_safety_check: Option<bool>,
    rotation_period_days: Option<u32>,
    #[serde(default)]
    tags: BTreeMap<String, String>,
    #[serde(default)]
    materials: Vec<Words>,
    #[serde(default)]
    aliases: Vec<String>,
    #[serde(default)]
    grant: Vec<Grant>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredSecret {
    name: Spanned<String>,
    #[serde(default, deserialize_with = "fields::optional")]
    region: Option<String>,
    value: Option<String>,
    /// In base64.
    binary: Option<String>,
    description: Option<String>,
    #[serde(default, deserialize_with = "fields::optional")]
    kms_key: Option<String>,
    policy: Option<String>,
    #[serde(default)]
    tags: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameter {
    name: Spanned<String>,
    #[serde(default, deserialize_with = "fields::optional")]
    region: Option<String>,
    value: String,
    #[serde(default, deserialize_with = "fields::optional")]
    r#type: Option<String>,
    #[serde(default, deserialize_with = "fields::optional")]
    tier: Option<String>,
    description: Option<String>,
    #[serde(default, deserialize_with = "fields::optional")]
    kms_key: Option<String>,
    #[serde(default)]
    tags: BTreeMap<String, String>,
}

/// Material, in one of the ways to write it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "lowercase")]
enum Words {
    Text(String),
    Hex(String),
    Base64(String),
    Pem(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Grant {
    name: String,
    #[serde(deserialize_with = "fields::trimmed")]
    grantee: String,
    #[serde(default, deserialize_with = "fields::optional")]
    retiring: Option<String>,
    #[serde(deserialize_with = "fields::trimmed_list")]
    operations: Vec<String>,
    encryption_context_equals: Option<BTreeMap<String, String>>,
    encryption_context_subset: Option<BTreeMap<String, String>>,
}

pub(super) fn read(source: &Source<'_>) -> Result<Seed, BoxError> {
    let file: File =
        documents::from_toml(source.path, source.text).map_err(|fault| told(&fault))?;
    let mut seed = Seed::default();
    for one in file.account {
        let id = account_id(&one.id.get_ref().0)
            .map_err(|reason| format!("{}: {reason}", source.place(one.id.span())))?;
        for key in one.key {
            seed.keys.push(Arc::new(key.read(source, id)?));
        }
        seed.secrets
            .extend(all(one.secret, |secret| secret.read(source, id))?);
        seed.parameters
            .extend(all(one.parameter, |parameter| parameter.read(source, id))?);
        seed.people.push(People {
            account: id,
            users: all(one.user, |user| user.read(source))?,
            access_keys: all(one.access_key, |key| key.read(source))?,
        });
    }
    Ok(seed)
}

fn all<T, R>(
    items: Vec<T>,
    read: impl FnMut(T) -> Result<R, BoxError>,
) -> Result<Vec<R>, BoxError> {
    items.into_iter().map(read).collect()
}

impl AccessKey {
    fn read(self, source: &Source<'_>) -> Result<SeededAccessKey, BoxError> {
        let place = source.place(self.id.span());
        let id = trim(self.id.get_ref()).to_owned();
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        let is_account = account_id(&id).is_ok();
        if !ACCESS_KEY_ID_LENGTHS.contains(&id.len()) || !id.bytes().all(is_word) || is_account {
            return Err(format!(
                "{place}: an access key ID must have 16 to 128 letters, digits and underscores"
            )
            .into());
        }
        let secret = Secret::new(self.secret);
        if !SECRET_LENGTHS.contains(&secret.expose().len()) {
            return Err(format!("{place}: a secret must have 1 to 128 bytes").into());
        }
        let chosen = Arc::new(ChosenAccessKey::new(id, secret));
        Ok(SeededAccessKey { place, chosen })
    }
}

impl User {
    fn read(self, source: &Source<'_>) -> Result<SeededUser, BoxError> {
        Ok(SeededUser {
            place: source.place(self.name.span()),
            name: trim(self.name.get_ref()).to_owned(),
            policies: self.policies.into_iter().collect(),
            managed_policies: self.managed_policies,
            access_keys: all(self.access_key, |key| key.read(source))?,
        })
    }
}

impl Key {
    fn read(self, source: &Source<'_>, account: AccountId) -> Result<SeededKey, BoxError> {
        let place = source.place(self.id.span());
        let id = trim(self.id.get_ref()).parse();
        let id = id.map_err(|_| {
            format!("{place}: a key ID must be a UUID, or mrk- and 32 hexadecimal digits")
        })?;
        let region = region(self.region.as_deref().unwrap_or(DEFAULT_REGION))
            .map_err(|reason| format!("{place}: {reason}"))?;
        let creation = self.creation();
        let name = KeyName {
            account,
            region,
            id,
        };
        let period_days = self.rotation_period_days;
        let rotation = period_days.map(|period_days| Rotation {
            period_days,
            next: None,
        });
        let materials = materials(self.materials, self.origin.as_deref())
            .map_err(|reason| format!("{place}: {reason}"))?;
        let chosen = ChosenKey::new(name.id.clone(), materials, rotation);
        Ok(SeededKey {
            place,
            name,
            chosen: Arc::new(chosen),
            creation,
            aliases: self.aliases.iter().map(|name| alias_name(name)).collect(),
            grants: self.grant.into_iter().map(Grant::input).collect(),
        })
    }

    /// The input of CreateKey.
    fn creation(&self) -> Value {
        let tag = |(key, value): (&String, &String)| json!({"TagKey": key, "TagValue": value});
        members([
            ("KeySpec", self.spec.clone().map(Value::from)),
            ("KeyUsage", self.usage.clone().map(Value::from)),
            ("Origin", self.origin.clone().map(Value::from)),
            ("MultiRegion", self.multi_region.map(Value::from)),
            ("Description", self.description.clone().map(Value::from)),
            ("Policy", self.policy.clone().map(Value::from)),
            (
                "BypassPolicyLockoutSafetyCheck",
                self.bypass_policy_lockout_safety_check.map(Value::from),
            ),
            ("Tags", Some(self.tags.iter().map(tag).collect())),
        ])
    }
}

impl StoredSecret {
    fn read(self, source: &Source<'_>, account: AccountId) -> Result<SeededSecret, BoxError> {
        let (place, name) = (source.place(self.name.span()), trim(self.name.get_ref()));
        let region = region(self.region.as_deref().unwrap_or(DEFAULT_REGION))
            .map_err(|reason| format!("{place}: {reason}"))?;
        let binary = self
            .binary
            .map(|text| input::base64(&text).ok_or(format!("{place}: binary is not base64")));
        let tag = |(key, value): (&String, &String)| json!({"Key": key, "Value": value});
        let creation = members([
            ("Name", Some(name.into())),
            ("SecretString", self.value.map(Value::from)),
            (
                "SecretBinary",
                binary
                    .transpose()?
                    .map(|bytes| STANDARD.encode(bytes).into()),
            ),
            ("Description", self.description.map(Value::from)),
            ("KmsKeyId", self.kms_key.map(Value::from)),
            ("Tags", Some(self.tags.iter().map(tag).collect())),
        ]);
        Ok(SeededSecret {
            place,
            account,
            region,
            name: name.to_owned(),
            creation,
            policy: self.policy,
        })
    }
}

impl Parameter {
    fn read(self, source: &Source<'_>, account: AccountId) -> Result<SeededParameter, BoxError> {
        let (place, name) = (source.place(self.name.span()), trim(self.name.get_ref()));
        let region = region(self.region.as_deref().unwrap_or(DEFAULT_REGION))
            .map_err(|reason| format!("{place}: {reason}"))?;
        let tag = |(key, value): (&String, &String)| json!({"Key": key, "Value": value});
        let creation = members([
            ("Name", Some(name.into())),
            ("Value", Some(self.value.into())),
            (
                "Type",
                Some(self.r#type.as_deref().unwrap_or("SecureString").into()),
            ),
            ("Tier", self.tier.map(Value::from)),
            ("Description", self.description.map(Value::from)),
            ("KeyId", self.kms_key.map(Value::from)),
            ("Tags", Some(self.tags.iter().map(tag).collect())),
        ]);
        Ok(SeededParameter {
            place,
            name: ParameterName::at(&(account, region), name.strip_prefix('/').unwrap_or(name)),
            creation,
        })
    }
}

/// Without a word a key has the material that the empty text decides, unless it waits for an import.
fn materials(words: Vec<Words>, origin: Option<&str>) -> Result<Vec<Material>, &'static str> {
    if words.is_empty() && origin != Some("EXTERNAL") {
        return Ok(vec![Material::Derived(Secret::new(String::new()))]);
    }
    let read = |words| match words {
        Words::Text(text) => Ok(Material::Derived(Secret::new(text))),
        Words::Hex(text) => of_hex(&text).ok_or("the key material is not valid hexadecimal"),
        Words::Base64(text) => input::base64(&text)
            .map(|bytes| Material::Given(Secret::from(bytes)))
            .ok_or("the key material is not valid base64"),
        Words::Pem(text) => of_pem(&text).map_err(|error| match error {
            PemError::NoPrivateKey => {
                "the key material is not valid PEM of a private key; its BEGIN marker must start \
                 a line"
            }
            _ => error.reason(),
        }),
    };
    words.into_iter().map(read).collect()
}

impl Grant {
    /// The input of CreateGrant.
    fn input(self) -> Value {
        let equals = self.encryption_context_equals;
        let subset = self.encryption_context_subset;
        let constraints = (equals.is_some() || subset.is_some()).then(|| {
            members([
                ("EncryptionContextEquals", equals.map(|pairs| json!(pairs))),
                ("EncryptionContextSubset", subset.map(|pairs| json!(pairs))),
            ])
        });
        members([
            ("Name", Some(self.name.into())),
            ("GranteePrincipal", Some(self.grantee.into())),
            ("RetiringPrincipal", self.retiring.map(Value::from)),
            ("Operations", Some(self.operations.into())),
            ("Constraints", constraints),
        ])
    }
}

/// An object of those members that there are.
fn members<const N: usize>(all: [(&str, Option<Value>); N]) -> Value {
    let given = all.into_iter();
    let given = given.filter_map(|(name, value)| Some((name.to_owned(), value?)));
    Value::Object(given.collect::<Map<_, _>>())
}
