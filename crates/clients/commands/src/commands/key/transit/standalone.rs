//! Imports a key that signs or computes HMACs. Such a KMS key never rotates, so each version
//! becomes a key of its own, and the key's alias names the latest.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_aws::transit::{VERSION_TAG, version_alias};
use strongroom_base::{Secret, pem};
use strongroom_crypto::pkcs8;
use strongroom_crypto::signature::Ed25519KeyPair;

use super::destination::{
    NO_COMMON_VERSION, Wrapping, call, create, find, is_rotated, minimum, number_in_tag,
    raise_minimum, tag,
};
use super::source::{Exported, Mount, PROBE, SourceKey, unreadable};
use crate::api_client::ApiClient;
use crate::commands::key::material::Material;
use crate::json::text;
use crate::{BoxError, output};

/// Returns the number of versions that KMS lacks, or fails if another key has one of their aliases.
pub(super) fn count_missing(api_client: &mut ApiClient, key: &SourceKey) -> Result<u32, BoxError> {
    if let Some(current) = find(api_client, key, &key.alias)? {
        let version = number_in_tag(api_client, text(&current, "KeyId"), VERSION_TAG)?;
        if version > key.latest {
            return Err("it has more versions here than in the source".into());
        }
        // `import` then proves this version before it adds a later one.
        if version < key.oldest_provable {
            return Err(NO_COMMON_VERSION.into());
        }
    }
    let mut missing = 0;
    for version in key.oldest..=key.latest {
        let found = find(api_client, key, &version_alias(&key.alias, version))?;
        if let Some(found) = found.as_ref().filter(|_| version < key.latest)
            && is_rotated(api_client, found)?
        {
            return Err("both sides have rotated it, so their later versions differ".into());
        }
        missing += u32::from(!found.as_ref().is_some_and(has_material));
    }
    Ok(missing)
}

/// Returns whether the key's alias names an earlier version than the source's latest.
pub(super) fn moves_alias(api_client: &mut ApiClient, key: &SourceKey) -> Result<bool, BoxError> {
    let Some(named) = find(api_client, key, &key.alias)? else {
        return Ok(false);
    };
    Ok(number_in_tag(api_client, text(&named, "KeyId"), VERSION_TAG)? < key.latest)
}

/// Adds the missing versions, and has the server verify a signature or HMAC of each.
pub(super) fn import(
    mount: &mut Mount,
    api_client: &mut ApiClient,
    key: &SourceKey,
) -> Result<(), BoxError> {
    let part = if key.kind.name == "hmac" {
        "hmac-key"
    } else {
        "signing-key"
    };
    let exported = mount.export(key, part)?;
    refill_rotated(api_client, key, &exported)?;
    let named = find(api_client, key, &key.alias)?;
    let named = named.as_ref().map(|named| text(named, "KeyId"));
    let oldest_here = named.map(|named| minimum(api_client, named)).transpose()?;
    // The server verifies nothing with a version that is retired here.
    let oldest_provable = key.oldest_provable.max(oldest_here.unwrap_or(1));
    let (mut latest, mut oldest_allowed) = (String::new(), key.oldest);
    for version in key.oldest..=key.latest {
        let material = material(key, &exported, version)?;
        material.check(key.kind.spec)?;
        let alias = version_alias(&key.alias, version);
        let found = find(api_client, key, &alias)?;
        let former = found.as_ref().map(|found| text(found, "KeyId"));
        let filled = former.filter(|_| found.as_ref().is_some_and(has_material));
        if let (Some(former), None) = (former, filled) {
            // It may have been the named key, whose setting has retired earlier versions.
            oldest_allowed = oldest_allowed.max(minimum(api_client, former)?.min(version));
        }
        let id = match filled {
            Some(id) => id.to_owned(),
            None => create(
                api_client,
                key,
                &alias,
                former,
                vec![tag(VERSION_TAG, version)],
            )?,
        };
        // Once a version has its alias, only an importer can put a key over it.
        if version == key.oldest {
            confirm_named(mount, api_client, key, &exported)?;
        }
        let is_provable = version >= oldest_provable;
        // A key that has material refuses any other.
        if filled.is_none() || !is_provable {
            let wrapping = Wrapping::new(api_client, &id, &material)?;
            let imported = wrapping.import(api_client, &material, &[]);
            imported.map_err(|error| match filled {
                Some(_) => format!("{error}\n  {}", if_foreign(&alias)).into(),
                None => error,
            })?;
        }
        if is_provable {
            prove(mount, api_client, key, version, &id)?;
        }
        latest = id;
    }
    name_latest(api_client, key, &latest, oldest_allowed)
}

/// Gives the latest version its material again, if its key has versions that exist nowhere else. Such a
/// key has had material, and so refuses any other.
fn refill_rotated(
    api_client: &mut ApiClient,
    key: &SourceKey,
    exported: &Exported,
) -> Result<(), BoxError> {
    if let Some(found) = find(api_client, key, &version_alias(&key.alias, key.latest))?
        && !has_material(&found)
        && is_rotated(api_client, &found)?
    {
        let material = material(key, exported, key.latest)?;
        let wrapping = Wrapping::new(api_client, text(&found, "KeyId"), &material)?;
        wrapping.import(api_client, &material, &[])?;
    }
    Ok(())
}

fn has_material(found: &Value) -> bool {
    text(found, "KeyState") == "Enabled"
}

/// Fails if a key has the name and is not the source's. It would govern the imported versions.
fn confirm_named(
    mount: &mut Mount,
    api_client: &mut ApiClient,
    key: &SourceKey,
    exported: &Exported,
) -> Result<(), BoxError> {
    let Some(named) = find(api_client, key, &key.alias)? else {
        return Ok(());
    };
    if !has_material(&named) {
        return Err(format!(
            "the key with its name has no material that the source could confirm; run `aws kms \
             delete-alias --alias-name {}`",
            key.alias
        )
        .into());
    }
    let id = text(&named, "KeyId");
    let version = number_in_tag(api_client, id, VERSION_TAG)?;
    if version >= minimum(api_client, id)? {
        return prove(mount, api_client, key, version, id);
    }
    // A retired version verifies nothing, but a key that has material refuses any other.
    let material = material(key, exported, version)?;
    let imported = Wrapping::new(api_client, id, &material)?.import(api_client, &material, &[]);
    imported.map_err(|error| unconfirmed(version, &error))
}

fn if_foreign(alias: &str) -> String {
    format!("if no import created {alias}, run `aws kms delete-alias --alias-name {alias}`")
}

fn name_latest(
    api_client: &mut ApiClient,
    key: &SourceKey,
    id: &str,
    oldest_allowed: u32,
) -> Result<(), BoxError> {
    let former = find(api_client, key, &key.alias)?;
    // The name adopts every earlier version, also those that the source does not export.
    for alias in (1..key.oldest).map(|version| version_alias(&key.alias, version)) {
        if former.is_none() && find(api_client, key, &alias)?.is_some() {
            return Err(format!(
                "the source cannot confirm {alias}, so lower its min_decryption_version; {}",
                if_foreign(&alias)
            )
            .into());
        }
    }
    let former = former.as_ref().map(|former| text(former, "KeyId"));
    let known = former
        .map(|former| minimum(api_client, former))
        .transpose()?;
    raise_minimum(api_client, id, oldest_allowed.max(known.unwrap_or(1)))?;
    let input = json!({ "AliasName": key.alias, "TargetKeyId": id });
    match former {
        None => call(api_client, "CreateAlias", id, &input).map(drop),
        Some(former) if former == id => Ok(()),
        Some(_) => {
            call(api_client, "UpdateAlias", id, &input)?;
            output::note(&format!(
                "{} now names a new KMS key, which governs all versions; its clients are refused until \
                 you repeat `strongroom allow`, and a Deny, grant or key policy must be repeated too",
                key.alias
            ));
            Ok(())
        }
    }
}

fn material(key: &SourceKey, exported: &Exported, version: u32) -> Result<Material, BoxError> {
    let bytes: Option<Secret<Vec<u8>>> = match key.kind.name {
        "hmac" => Some(exported.bytes(version)?),
        // Go's form is the seed, followed by the public key.
        "ed25519" => {
            let bytes = exported.bytes(version)?;
            let seed = bytes.expose().first_chunk();
            seed.map(|seed| Ed25519KeyPair::from_seed(seed).to_pkcs8())
        }
        _ => pem::private_key(exported.text(version)?)
            .ok()
            .and_then(|der| pkcs8::read(der.secret_der()).ok())
            .map(|pair| pair.private),
    };
    Ok(Material::new(bytes.ok_or_else(|| unreadable(version))?))
}

fn prove(
    mount: &mut Mount,
    api_client: &mut ApiClient,
    key: &SourceKey,
    version: u32,
    id: &str,
) -> Result<(), BoxError> {
    verify_probe(mount, api_client, key, version, id).map_err(|error| unconfirmed(version, &error))
}

fn unconfirmed(version: u32, error: &BoxError) -> BoxError {
    format!("cannot confirm that version {version} is the source's: {error}").into()
}

fn verify_probe(
    mount: &mut Mount,
    api_client: &mut ApiClient,
    key: &SourceKey,
    version: u32,
    id: &str,
) -> Result<(), BoxError> {
    let message = STANDARD.encode(PROBE);
    if key.kind.name == "hmac" {
        let mac = mount.probe(key, version, ("hmac", "hmac"), json!({ "input": message }))?;
        let input = json!({
            "KeyId": id,
            "Message": message,
            "MacAlgorithm": "HMAC_SHA_256",
            "Mac": STANDARD.encode(mac),
        });
        return call(api_client, "VerifyMac", id, &input).map(drop);
    }
    let (hash, algorithm) = match key.kind.name {
        "ecdsa-p256" => ("sha2-256", "ECDSA_SHA_256"),
        "ecdsa-p384" => ("sha2-384", "ECDSA_SHA_384"),
        "ecdsa-p521" => ("sha2-512", "ECDSA_SHA_512"),
        "ed25519" => ("sha2-256", "ED25519_SHA_512"),
        _ => ("sha2-256", "RSASSA_PKCS1_V1_5_SHA_256"),
    };
    let body =
        json!({ "input": message, "hash_algorithm": hash, "signature_algorithm": "pkcs1v15" });
    let signature = mount.probe(key, version, ("sign", "signature"), body)?;
    let input = json!({
        "KeyId": id,
        "Message": message,
        "SigningAlgorithm": algorithm,
        "Signature": STANDARD.encode(signature),
    });
    call(api_client, "Verify", id, &input).map(drop)
}
