//! The KMS key of a CA: generating or adopting it, signing with it, and releasing or retiring it.

use std::sync::Arc;

use strongroom_aws::kms::SigningAlgorithmSpec;
use strongroom_aws::text::Where;
use strongroom_core::access::authorize::{Requester, ResourceRef};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::keys::life_cycle::end_of_window;
use strongroom_core::keys::material;
use strongroom_core::keys::material::private_key_turn;
use strongroom_core::protection::Protection;
use strongroom_core::storage::key::{CHANGEABLE, Key, KeyName, wire_state};
use strongroom_core::storage::records::{
    KeyOrigin, KeyRecord, KeySpec, KeyState, KeyUsage, PolicyKind,
};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::storage::spec::signature_scheme;
use strongroom_core::unsealed::Core;
use strongroom_crypto::signature::{Curve, Hash};
use strongroom_key_protocol::command;
use strongroom_key_protocol::scheme::SignatureInput;
use strongroom_pki::{KeyType, SignatureAlgorithm, Unsigned};
use strongroom_service_kms::transit::is_first_version_retired;
use strongroom_service_kms::{TokenSigner, token_public_key};
use strongroom_store::Expect;

use super::records::AuthorityRecord;
use super::{invalid_args, invalid_state};
use crate::acm_pca::queries::{CertificateQueries, scope};

/// The waiting period before the generated key of a purged CA is deleted.
const DELETION_WINDOW_DAYS: u32 = 30;

/// Returns the key spec of a CA's key type.
pub(super) fn spec(key: KeyType) -> Result<KeySpec, Cause> {
    match key {
        KeyType::Rsa(2048) => Ok(KeySpec::Rsa2048),
        KeyType::Rsa(3072) => Ok(KeySpec::Rsa3072),
        KeyType::Rsa(4096) => Ok(KeySpec::Rsa4096),
        KeyType::Ec(Curve::P256) => Ok(KeySpec::EccNistP256),
        KeyType::Ec(Curve::P384) => Ok(KeySpec::EccNistP384),
        KeyType::Ec(Curve::P521) => Ok(KeySpec::EccNistP521),
        KeyType::Rsa(_) | KeyType::Ec(_) | KeyType::Ed25519 => {
            Err(Cause::Invariant("a CA's key type has no key spec"))
        }
    }
}

/// Returns the record of a new key for `authority`, still without material.
pub(super) fn blank_record(authority: &AuthorityRecord, spec: KeySpec) -> KeyRecord {
    KeyRecord {
        account: authority.name.account,
        region: authority.name.region.clone(),
        id: authority.key.clone(),
        created: authority.created,
        description: format!("Key of {}", authority.arn()),
        state: KeyState::Enabled,
        deletion: None,
        tags: Vec::new(),
        policy: PolicyKind::Default,
        materials: Vec::new(),
        spec,
        usage: KeyUsage::SignVerify,
        origin: KeyOrigin::AwsKms,
        managed_for: None,
        rotation: None,
        multi_region: None,
        pending_window_days: None,
        on_demand_rotations: 0,
        key_store: None,
        certificate_authority: Some(authority.name.id.clone()),
        loss_confirmed: None,
    }
}

/// Checks that the caller could sign with `key` if no CA had reserved it. Errors:
/// AccessDeniedException.
pub(super) fn require_signer(call: &Call<'_>, key: &Key) -> Result<(), Failure> {
    const ACTION: &str = "kms:Sign";
    let (requester, released) = (
        Requester::of_call(call)?,
        Key::new(unreserved(key), key.version),
    );
    let target = (&ResourceRef::Key(&released), Where::Resource(&key.arn));
    requester.require(call, ACTION, target, &|_| {})
}

/// Checks that a CA may adopt `key`. Errors: InvalidArgsException.
pub(super) fn require_adoptable(core: &Core, key: &Key, spec: KeySpec) -> Result<(), Failure> {
    let refuse = |reason: &str| Err(invalid_args(format!("The key {} {reason}", key.arn)).into());
    let record = &key.record;
    if record.spec != spec || record.usage != KeyUsage::SignVerify {
        let spec = spec.wire().as_str();
        return refuse(&format!("must be a SIGN_VERIFY key of spec {spec}."));
    }
    // A replica could still sign.
    if record.multi_region.is_some() {
        return refuse("must be a single-Region key.");
    }
    match &record.certificate_authority {
        Some(id) if core.records.authority_name(id)?.is_some() => {
            refuse("already belongs to a CA.")
        }
        _ => Ok(()),
    }
}

/// Returns the id of the CA that uses `key`, whatever the key's own record says.
pub async fn authority_of_key(core: &Core, key: &KeyName) -> Result<Option<String>, Failure> {
    let leading = scope(&key.account, &key.region);
    let all = scan::all(|after, limit| {
        core.records
            .list_keyed::<AuthorityRecord>(&leading, after, limit)
    })
    .await?;
    let found = all.into_iter().find(|stored| stored.record.key == key.id);
    Ok(found.map(|stored| stored.record.name.id))
}

/// Reads the key of `authority`. Errors: InvalidStateException unless it may sign.
pub(crate) fn usable(core: &Core, authority: &AuthorityRecord) -> Result<Arc<Key>, Failure> {
    let name = key_name(authority);
    let key = core.records.key(&name)?;
    // A development server can create another key with the id of a deleted one.
    let key = key.filter(|key| is_reserved_by(key, authority));
    let key =
        key.ok_or_else(|| invalid_state(format!("The CA's key {} is deleted.", name.arn())))?;
    let key = core.as_of_now(key);
    require_usable(core, &key)?;
    Ok(key)
}

/// Errors: InvalidStateException.
pub(super) fn require_usable(core: &Core, key: &Key) -> Result<(), Failure> {
    if is_first_version_retired(&core.records, key)? {
        return Err(invalid_state(format!(
            "A CA signs with the first version of its key, and that of {} is retired. Lower the \
             key's min_decryption_version, or create a CA with another key.",
            key.arn
        )));
    }
    match key.state() {
        KeyState::Enabled => Ok(()),
        state => Err(invalid_state(format!(
            "The CA's key {} is {}. The CA signs nothing until the key is enabled.",
            key.arn,
            wire_state(state).as_str()
        ))),
    }
}

/// Returns the DER SubjectPublicKeyInfo of `key`.
pub(super) async fn public_key(core: &Core, key: &Key) -> Result<Vec<u8>, Failure> {
    if let Some(der) = token_public_key(key) {
        return Ok(der.to_vec());
    }
    let (_, token) = key.material_in_use()?;
    Ok(core
        .key_process
        .call(&command::GetPublicKey { token })
        .await?
        .der)
}

/// Waits for a turn in the key process. A PKCS#11 token has its own queues.
pub(super) async fn wait_to_sign(core: &Core, key: &Key) -> Result<(), Failure> {
    if token_public_key(key).is_none() {
        private_key_turn(core, key.record.spec).await?;
    }
    Ok(())
}

/// Has the key process or the key's PKCS#11 token sign `digest`, after [`wait_to_sign`].
pub(super) async fn sign_digest(
    core: &Core,
    key: &Key,
    algorithm: SignatureAlgorithm,
    digest: &[u8],
) -> Result<Vec<u8>, Failure> {
    let (algorithm, digest) = match (algorithm, key.record.spec) {
        (SignatureAlgorithm::Ecdsa(_), KeySpec::EccNistP256) => fit(Hash::Sha256, digest),
        (SignatureAlgorithm::Ecdsa(_), KeySpec::EccNistP384) => fit(Hash::Sha384, digest),
        (SignatureAlgorithm::Ecdsa(_), _) => fit(Hash::Sha512, digest),
        (rsa, _) => (rsa, digest.to_vec()),
    };
    let scheme = signature_scheme(kms_algorithm(algorithm));
    if let Some(signer) = TokenSigner::of(core, key).map_err(token_failure)? {
        let signature = signer.sign(scheme, SignatureInput::Digest, &digest).await;
        return signature.map_err(token_failure);
    }
    let command = command::Sign {
        token: key.material_in_use()?.1,
        scheme,
        input: SignatureInput::Digest,
        message: &digest,
    };
    Ok(core.key_process.call(&command).await?.signature)
}

/// Signs `unsigned`, and returns the result in DER.
pub(super) async fn sign(core: &Core, key: &Key, unsigned: &Unsigned) -> Result<Vec<u8>, Failure> {
    let signature = sign_digest(core, key, unsigned.algorithm(), &unsigned.digest()).await?;
    Ok(unsigned.with_signature(&signature)?)
}

/// Returns the changes that allow kms:Sign again on a key that `authority` adopted and never used.
pub(super) fn release(core: &Core, authority: &AuthorityRecord) -> Result<Changes, Failure> {
    let key = core.records.key(&key_name(authority))?;
    let key = key.filter(|key| authority.unused_since.is_some() && is_reserved_by(key, authority));
    Ok(key.map_or_else(Changes::default, |key| {
        Changes::default().put_key(Expect::At(key.version), &unreserved(&key))
    }))
}

/// Schedules the deletion of the key that was generated for `authority`. An adopted key is kept,
/// and so is a protected one, because nobody has approved its deletion.
pub(super) async fn retire(core: &Core, authority: &AuthorityRecord) -> Result<Changes, Failure> {
    let key = core.records.key(&key_name(authority))?;
    let is_generated = authority.key.as_str() == authority.name.id;
    let Some(key) = key.filter(|key| is_generated && CHANGEABLE.contains(&key.record.state)) else {
        return Ok(Changes::default());
    };
    let protection = Protection::of_key(&core.records, &key.name)?;
    if protection.is_on() {
        return Ok(Changes::default());
    }
    let mut record =
        material::in_state(core, key.record.clone(), KeyState::PendingDeletion).await?;
    record.deletion = Some(end_of_window(core, DELETION_WINDOW_DAYS));
    let changes = protection.relied_on_by(Changes::default());
    core.records.change_key(changes, &key, &record)
}

/// Turns an exception of KMS into InvalidStateException, as for a disabled key.
fn token_failure(failure: Failure) -> Failure {
    match failure {
        Failure::Refused(refusal) => {
            let cause = refusal.message.unwrap_or_default();
            invalid_state(format!("The CA's key cannot sign. {cause}"))
        }
        other => other,
    }
}

fn is_reserved_by(key: &Key, authority: &AuthorityRecord) -> bool {
    key.record.certificate_authority.as_ref() == Some(&authority.name.id)
}

fn unreserved(key: &Key) -> KeyRecord {
    KeyRecord {
        certificate_authority: None,
        ..key.record.clone()
    }
}

pub(super) fn key_name(authority: &AuthorityRecord) -> KeyName {
    KeyName {
        account: authority.name.account,
        region: authority.name.region.clone(),
        id: authority.key.clone(),
    }
}

/// KMS pairs each curve with one hash, and Private CA does not. ECDSA signs the leftmost bits of a
/// digest as an integer (FIPS 186-5 §6.4.1), so truncating it to the curve's size or prepending
/// zeros gives the same signature.
fn fit(hash: Hash, digest: &[u8]) -> (SignatureAlgorithm, Vec<u8>) {
    let mut fitted = vec![0; hash.bytes().saturating_sub(digest.len())];
    fitted.extend(digest.iter().take(hash.bytes()));
    (SignatureAlgorithm::Ecdsa(hash), fitted)
}

fn kms_algorithm(algorithm: SignatureAlgorithm) -> SigningAlgorithmSpec {
    use SignatureAlgorithm::{Ecdsa, Pkcs1, Pss};
    match algorithm {
        Ecdsa(Hash::Sha256) => SigningAlgorithmSpec::EcdsaSha256,
        Ecdsa(Hash::Sha384) => SigningAlgorithmSpec::EcdsaSha384,
        Ecdsa(Hash::Sha512) => SigningAlgorithmSpec::EcdsaSha512,
        Pkcs1(Hash::Sha256) => SigningAlgorithmSpec::RsassaPkcs1V15Sha256,
        Pkcs1(Hash::Sha384) => SigningAlgorithmSpec::RsassaPkcs1V15Sha384,
        Pkcs1(Hash::Sha512) => SigningAlgorithmSpec::RsassaPkcs1V15Sha512,
        Pss(Hash::Sha256) => SigningAlgorithmSpec::RsassaPssSha256,
        Pss(Hash::Sha384) => SigningAlgorithmSpec::RsassaPssSha384,
        Pss(Hash::Sha512) => SigningAlgorithmSpec::RsassaPssSha512,
    }
}
