//! Imports a key that encrypts. Version N becomes the Nth material of one KMS key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_aws::transit::MATERIAL_DESCRIPTION;
use strongroom_base::{Env, Secret};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::transit::{self, Cipher};

use super::destination::{NO_COMMON_VERSION, Wrapping, call, create, find, raise_minimum};
use super::source::{Mount, PROBE, SourceKey, unreadable};
use crate::api_client::ApiClient;
use crate::commands::key::check_value::CheckValues;
use crate::commands::key::material::Material;
use crate::json::{items, text};
use crate::{BoxError, output};

/// Returns the number of versions that KMS lacks, or fails if its versions differ.
pub(super) fn count_missing(api_client: &mut ApiClient, key: &SourceKey) -> Result<u32, BoxError> {
    let present = match find(api_client, key, &key.alias)? {
        Some(found) => materials(api_client, key, text(&found, "KeyId"))?,
        None => Vec::new(),
    };
    let present = u32::try_from(present.iter().filter(|entry| !is_pending(entry)).count())?;
    Ok(key.latest.saturating_sub(present.max(key.oldest - 1)))
}

/// Adds the missing versions. Before and after, the server confirms that its versions are the source's.
pub(super) fn import(
    mount: &mut Mount,
    api_client: &mut ApiClient,
    key: &SourceKey,
) -> Result<(), BoxError> {
    let versions = export(mount, key)?;
    let found = find(api_client, key, &key.alias)?;
    let id = match found.as_ref().map(|found| text(found, "KeyId")) {
        // `confirm` proves the versions from the oldest on.
        Some(id) if u32::try_from(materials(api_client, key, id)?.len())? >= key.oldest => {
            id.to_owned()
        }
        former => create(api_client, key, &key.alias, former, Vec::new())?,
    };
    let first = versions.first().ok_or("the key has no versions")?;
    let wrapping = Wrapping::new(api_client, &id, first)?;
    let present = confirm(api_client, key, &id, &wrapping, &versions)?;
    for (version, (index, material)) in (1..).zip(versions.iter().enumerate()) {
        let entry = present.get(index);
        if entry.is_none() {
            let description = description(version, version < key.oldest);
            let more = [
                ("ImportType", "NEW_KEY_MATERIAL"),
                ("KeyMaterialDescription", description.as_str()),
            ];
            wrapping.import(api_client, material, &more)?;
        }
        if version > 1 && entry.is_none_or(is_pending) {
            call(
                api_client,
                "RotateKeyOnDemand",
                &id,
                &json!({ "KeyId": id }),
            )?;
        }
    }
    let present = confirm(api_client, key, &id, &wrapping, &versions)?;
    let usable = present.iter().filter(|entry| !is_pending(entry)).count();
    if usable < versions.len() || text(&api_client.describe_key(&id)?, "KeyState") != "Enabled" {
        return Err(format!("the key {id} still lacks the material of a version").into());
    }
    raise_minimum(api_client, &id, key.oldest)
}

/// Returns the materials of the KMS key, or fails unless those that the source exports are the same.
fn confirm(
    api_client: &mut ApiClient,
    key: &SourceKey,
    id: &str,
    wrapping: &Wrapping,
    versions: &[Material],
) -> Result<Vec<Value>, BoxError> {
    let present = materials(api_client, key, id)?;
    for (version, (entry, material)) in (1_u32..).zip(present.iter().zip(versions)) {
        if version >= key.oldest {
            // The server refuses any other material than the one with this ID.
            let more = [
                ("ImportType", "EXISTING_KEY_MATERIAL"),
                ("KeyMaterialId", text(entry, "KeyMaterialId")),
            ];
            wrapping
                .import(api_client, material, &more)
                .map_err(|error| {
                    format!("cannot confirm that version {version} is the source's: {error}")
                })?;
        }
    }
    Ok(present)
}

/// Returns every version from 1, proven with the code that the key process uses. Random bytes keep
/// the number of a version that the source does not export.
fn export(mount: &mut Mount, key: &SourceKey) -> Result<Vec<Material>, BoxError> {
    let encryption_keys = mount.export(key, "encryption-key")?;
    let mac_keys = mount.export(key, "hmac-key")?;
    let mut versions = Vec::new();
    for _ in 1..key.oldest {
        let placeholder = Env::system().random_bytes::<32>().to_vec();
        versions.push(Material::new(Secret::new(placeholder)));
    }
    for version in key.oldest..=key.latest {
        let (encryption_key, mac_key) = (encryption_keys.bytes(version)?, mac_keys.bytes(version)?);
        let material = transit::Material {
            cipher: match key.kind.name {
                "chacha20-poly1305" => Cipher::ChaCha20Poly1305,
                _ => Cipher::Aes256Gcm,
            },
            encryption_key: encryption_key
                .expose()
                .as_slice()
                .try_into()
                .map_err(|_| unreadable(version))?,
            mac_key: mac_key
                .expose()
                .as_slice()
                .try_into()
                .map_err(|_| unreadable(version))?,
        };
        if version >= key.oldest_provable {
            prove(mount, key, version, &material)?;
        }
        if matches!(material.cipher, Cipher::Aes256Gcm) {
            // Transit uses the key for GCM, whose hash key begins with the legacy check value.
            let value = CheckValues::of(material.encryption_key)?.cmac();
            output::note(&format!(
                "Check value of {}, version {version}: {value}",
                key.alias
            ));
        }
        versions.push(Material::new(material.encode()));
    }
    Ok(versions)
}

fn prove(
    mount: &mut Mount,
    key: &SourceKey,
    version: u32,
    material: &transit::Material<'_>,
) -> Result<(), BoxError> {
    let context: &[u8] = if key.is_derived { PROBE } else { &[] };
    let body = json!({ "plaintext": STANDARD.encode(PROBE), "context": STANDARD.encode(context) });
    let ciphertext = mount.probe(key, version, ("encrypt", "ciphertext"), body)?;
    let mac = mount.probe(
        key,
        version,
        ("hmac", "hmac"),
        json!({ "input": STANDARD.encode(PROBE) }),
    )?;
    let opens = material
        .open(context, &[], &ciphertext)
        .is_ok_and(|opened| opened.matches(PROBE));
    match opens
        && HmacSha256::new(material.mac_key)
            .verify(&[PROBE], &mac)
            .is_ok()
    {
        true => Ok(()),
        false => Err(format!(
            "version {version} does not reproduce a ciphertext and an HMAC of the source"
        )
        .into()),
    }
}

/// Returns the materials of the KMS key, or fails if one stands in the place of a source's version.
fn materials(
    api_client: &mut ApiClient,
    key: &SourceKey,
    id: &str,
) -> Result<Vec<Value>, BoxError> {
    let input = json!({ "KeyId": id, "IncludeKeyMaterial": "ALL_KEY_MATERIAL", "Limit": 1000 });
    let output = call(api_client, "ListKeyRotations", id, &input)?;
    let entries = items(&output, "Rotations");
    for (version, entry) in (1..=key.latest).zip(entries) {
        let found = text(entry, "KeyMaterialDescription");
        if found == description(version, true) && version >= key.oldest {
            return Err(format!(
                "an earlier import left out version {version}, and cannot add it now; to import \
                 the key anew, rename its alias here, and keep that key for the data under it"
            )
            .into());
        }
        if !found.starts_with(MATERIAL_DESCRIPTION) {
            return Err(format!(
                "both sides have rotated it, so they have different versions {version}"
            )
            .into());
        }
    }
    let count = u32::try_from(entries.len())?;
    let is_real = |(version, entry): (u32, &Value)| {
        text(entry, "KeyMaterialDescription") != description(version, true)
    };
    if count < key.oldest && (1..).zip(entries).any(is_real) {
        return Err(NO_COMMON_VERSION.into());
    }
    Ok(entries.to_vec())
}

fn description(version: u32, is_placeholder: bool) -> String {
    let suffix = if is_placeholder { " is missing" } else { "" };
    format!("{MATERIAL_DESCRIPTION} {version}{suffix}")
}

fn is_pending(entry: &Value) -> bool {
    text(entry, "KeyMaterialState").starts_with("PENDING")
}
