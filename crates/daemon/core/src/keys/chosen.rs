//! Lets callers of a development server choose values that are otherwise random: the id and
//! material of a new key, and the id and secret of a new access key.
//!
//! Callers choose a key's id and material with special tags. In production, those tags have no
//! special meaning. There, only the server chooses an id, for the successor of a replaced key.

mod derived;
mod private_keys;
mod token_cache;

use std::borrow::Cow;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::text;
use strongroom_base::id::KeyId;
use strongroom_base::{Secret, UnixMillis};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::NewKey;
use strongroom_key_protocol::key::Attributes;

use crate::failure::{Failure, refuse_with};
use crate::key_process::CallError;
use crate::keys::material;
use crate::state::State;
use crate::storage::key::KeyName;
use crate::storage::records::{
    KeyRecord, KeySpec, KeyState, MaterialRecord, RotationKind, RotationMark, RotationRecord,
};

pub use private_keys::spec_of;
use token_cache::TokenCache;

/// LocalStack documentation, KMS, "Custom IDs for KMS keys via tags" and "Custom Key Material for KMS Keys via Tags".
const ID_TAG: &str = "_custom_id_";
const MATERIAL_TAG: &str = "_custom_key_material_";

/// The maximum number of materials: the first one, and one for each permitted on-demand rotation.
const MATERIALS_MAX: usize = 26;

/// The values that a caller has chosen for a new key or access key.
pub enum Chosen {
    Key(Arc<ChosenKey>),
    AccessKey(Arc<ChosenAccessKey>),
}

/// The values chosen for a new key. All others are generated randomly.
#[derive(Default)]
pub struct ChosenKey {
    pub id: Option<KeyId>,
    /// Its materials, oldest first, as if the key had been rotated from each to the next.
    pub materials: Vec<Material>,
    /// Its automatic rotation, if any.
    pub rotation: Option<Rotation>,
    token_cache: TokenCache,
}

/// Material for a key.
pub enum Material {
    /// Explicit material: the raw bytes of a symmetric or HMAC key, the seed of an ML-DSA key, or
    /// otherwise a private key in DER.
    Given(Secret<Vec<u8>>),
    /// Material that is derived deterministically from this text and the key's account, Region, id
    /// and spec. RSA is not supported.
    Derived(Secret<String>),
}

/// Automatic rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rotation {
    /// 90 to 2560 days.
    pub period_days: u32,
    /// The date of the first rotation. The default is one period after the key's creation.
    pub next: Option<UnixMillis>,
}

/// The id and secret chosen for a new access key.
pub struct ChosenAccessKey {
    pub id: String,
    pub secret: Secret<String>,
    token_cache: TokenCache,
}

impl ChosenAccessKey {
    /// An access key with this id and secret.
    pub fn new(id: String, secret: Secret<String>) -> Self {
        let token_cache = TokenCache::default();
        Self {
            id,
            secret,
            token_cache,
        }
    }

    /// Returns the secret, wrapped by the key process. The caller must hold the guard from
    /// [`State::making_token`].
    pub(crate) async fn wrapped(
        &self,
        state: &State,
        attributes: Attributes<'_>,
    ) -> Result<Vec<u8>, CallError> {
        if let Some(rewrapped) = self.token_cache.rewrap(state, 0).await {
            return Ok(rewrapped.token);
        }
        let secret = self.secret.expose().as_bytes();
        let made = material::import_plaintext(state, attributes, secret).await?;
        Ok(self.token_cache.insert(0, made).token)
    }
}

/// Removes the tags that choose an id or material from the input of CreateKey, so that the key does
/// not get them. Returns the remaining input and the chosen values.
///
/// # Errors
/// TagException, ValidationException.
pub fn of_tags<'i>(input: &Json<'i>) -> Result<(Json<'i>, ChosenKey), Refusal> {
    let (mut input, mut chosen) = (input.clone(), ChosenKey::default());
    let Json::Object(members) = &mut input else {
        return Ok((input, chosen));
    };
    for (_, tags) in members.iter_mut().filter(|(name, _)| name == "Tags") {
        if let Some(id) = take_tag(tags, ID_TAG)? {
            let parsed = id.parse();
            let invalid = |_| invalid(text::custom_id_invalid(&id));
            chosen.id = Some(parsed.map_err(invalid)?);
        }
        if let Some(material) = take_tag(tags, MATERIAL_TAG)? {
            let bytes = STANDARD.decode(material.as_bytes());
            let invalid = |_| invalid(text::CUSTOM_KEY_MATERIAL_INVALID);
            let bytes = Secret::from(bytes.map_err(invalid)?);
            chosen.materials.push(Material::Given(bytes));
        }
    }
    members.retain(|(name, tags)| {
        name != "Tags" || !matches!(tags, Json::Array(tags) if tags.is_empty())
    });
    Ok((input, chosen))
}

/// Removes the tag with this key from `tags`, and returns its value. Fails with TagException if the
/// tag occurs twice.
fn take_tag<'i>(tags: &mut Json<'i>, key: &str) -> Result<Option<Cow<'i, str>>, Refusal> {
    let Json::Array(tags) = tags else {
        return Ok(None);
    };
    let is_it =
        |tag: &Json<'_>| matches!(tag.get("TagKey"), Some(Json::String(known)) if known == key);
    let mut found = tags.iter().filter(|tag| is_it(tag));
    let value = match found.next().and_then(|tag| tag.get("TagValue")) {
        Some(Json::String(value)) => value.clone(),
        // A tag without a value stays, and the validation of the input rejects it.
        _ => return Ok(None),
    };
    if found.next().is_some() {
        return Err(Refusal::new(KmsException::Tag, text::DUPLICATE_TAG_KEYS));
    }
    tags.retain(|tag| !is_it(tag));
    Ok(Some(value))
}

impl ChosenKey {
    /// A key with this id and these materials.
    pub fn new(id: KeyId, materials: Vec<Material>, rotation: Option<Rotation>) -> Self {
        Self {
            id: Some(id),
            materials,
            rotation,
            token_cache: TokenCache::default(),
        }
    }

    /// Sets the chosen id and rotation in the `record` of a new key.
    ///
    /// # Errors
    /// AlreadyExistsException, ValidationException.
    pub fn describe(&self, state: &State, record: &mut KeyRecord) -> Result<(), Failure> {
        if let Some(id) = &self.id {
            if id.is_multi_region() != record.multi_region.is_some() {
                return Err(invalid(text::custom_id_invalid(id.as_str())).into());
            }
            record.id = id.clone();
            let name = KeyName::of(record);
            if state.records.key(&name)?.is_some() {
                let text = text::key_exists(&name.arn());
                return Err(refuse_with(KmsException::AlreadyExists, text));
            }
        }
        record.rotation = self.rotation.map(|rotation| RotationRecord {
            next: rotation.next.map_or_else(
                || RotationRecord::starting(record.created.into(), rotation.period_days).next,
                Into::into,
            ),
            period_days: rotation.period_days,
        });
        Ok(())
    }

    /// Imports the chosen materials into the `record` of a new key, ready for use.
    ///
    /// The key tokens state that the material was imported, while the record keeps the origin that
    /// the caller requested. The caller must hold the guard from [`State::making_token`].
    ///
    /// # Errors
    /// ValidationException.
    pub async fn provide(&self, state: &State, record: &mut KeyRecord) -> Result<(), Failure> {
        let is_symmetric = record.spec == KeySpec::SymmetricDefault;
        let most = if is_symmetric { MATERIALS_MAX } else { 1 };
        if self.materials.len() > most {
            let spec = record.spec.wire();
            return Err(invalid(text::too_many_key_materials(spec.as_str(), most)).into());
        }
        record.state = KeyState::Enabled;
        for (rotations, chosen) in (0..).zip(&self.materials) {
            let made = match self.token_cache.rewrap(state, rotations).await {
                Some(rewrapped) => rewrapped,
                None => (self.token_cache)
                    .insert(rotations, import_chosen(state, record, chosen).await?),
            };
            let made = MaterialRecord::new(made.material_id, made.token);
            if record.materials.iter().any(|known| known.id == made.id) {
                return Err(invalid(text::KEY_MATERIAL_TWICE).into());
            }
            record.on_demand_rotations = rotations;
            record.materials.push(MaterialRecord {
                rotated: (rotations > 0).then_some(RotationMark {
                    date: record.created,
                    kind: RotationKind::OnDemand,
                }),
                ..made
            });
        }
        Ok(())
    }
}

async fn import_chosen(
    state: &State,
    record: &KeyRecord,
    chosen: &Material,
) -> Result<NewKey, Failure> {
    let unfit = || {
        invalid(text::key_material_unfit(
            record.spec.wire().as_str(),
            form(record.spec),
        ))
    };
    let bytes = match chosen {
        Material::Given(bytes) => private_keys::as_pkcs8(record.spec, bytes.expose()),
        Material::Derived(text) => derived::material(record, text.expose()).ok_or_else(unfit)?,
    };
    match material::import(state, record, bytes.expose()).await {
        Err(CallError::Refused(Code::MaterialRefused)) => Err(unfit().into()),
        made => Ok(made?),
    }
}

/// Describes the format that material of `spec` must have, for error messages.
fn form(spec: KeySpec) -> &'static str {
    match spec {
        KeySpec::SymmetricDefault => "32 bytes",
        KeySpec::Hmac224 => "28 to 64 bytes",
        KeySpec::Hmac256 => "32 to 64 bytes",
        KeySpec::Hmac384 => "48 to 128 bytes",
        KeySpec::Hmac512 => "64 to 128 bytes",
        KeySpec::Rsa2048 | KeySpec::Rsa3072 | KeySpec::Rsa4096 => {
            "a private key of that length in DER, as PKCS#8 or PKCS#1"
        }
        KeySpec::EccNistP256
        | KeySpec::EccNistP384
        | KeySpec::EccNistP521
        | KeySpec::EccSecgP256k1 => "a private key on that curve in DER, as PKCS#8 or SEC 1",
        KeySpec::Sm2
        | KeySpec::EccNistEdwards25519
        | KeySpec::MlKem512
        | KeySpec::MlKem768
        | KeySpec::MlKem1024 => "a private key of that kind in DER, as PKCS#8",
        KeySpec::MlDsa44 | KeySpec::MlDsa65 | KeySpec::MlDsa87 => "the 32 bytes of its seed",
    }
}

fn invalid(text: impl Into<String>) -> Refusal {
    Refusal::new(KmsException::Validation, text)
}
