//! The versions that rotations through the Vault API add to a key that signs or computes MACs.
//!
//! Each version is a key material of the same key, so the key's state, policy, grants, backups and
//! deletion cover all versions. AWS never rotates such a key, so a call that selects no version
//! uses the first version, and is refused once that version is retired (below the key's
//! `min_decryption_version`).

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::RotateKeyOnDemandResponse;
use strongroom_aws::transit::{KEY_TYPES, VERSIONS_MAX};
use strongroom_core::access::authorize::{Authorized, Operation};
use strongroom_core::access::key_versions;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::keys::material;
use strongroom_core::keys::rotation::rotate;
use strongroom_core::storage::key::{Key, USABLE};
use strongroom_core::storage::records::{Record, RotationKind};

use crate::{key_stores, turns};

/// A key whose record exceeds this size does not rotate. The margin to the store's largest record
/// leaves room for one more version, and for tags.
const RECORD_BYTES_MAX: usize = 160 * 1024;

/// Adds a version to the request's key.
pub(crate) async fn add_version<O: Operation>(
    mut request: Authorized<'_, O>,
) -> Result<RotateKeyOnDemandResponse, Failure> {
    let core = request.call().core;
    require_rotatable(request.key()?)?;
    let spec = request.key()?.record.spec;
    turns::to_generate(&mut request, spec).await?;
    // The key may have changed during the wait, so check it again.
    let key = request.key()?;
    require_rotatable(key)?;
    let _making = core.making_token();
    let changes = rotate(core, key, RotationKind::OnDemand).await?;
    material::require_wanted(spec)?;
    request.commit(changes).await?;
    Ok(RotateKeyOnDemandResponse {
        key_id: Some(key.arn.as_str().into()),
    })
}

fn require_rotatable(key: &Key) -> Result<(), Failure> {
    key_stores::require_none(key)?;
    key.require_state(USABLE)?;
    let record = &key.record;
    let kind = (record.spec.wire().as_str(), record.usage.wire().as_str());
    if !KEY_TYPES
        .iter()
        .any(|known| (known.spec, known.usage) == kind)
    {
        return Err(unsupported(
            "Vault's API lacks the type of this key, so it does not rotate".to_owned(),
        ));
    }
    if record.multi_region.is_some() || record.certificate_authority.is_some() {
        return Err(unsupported(
            "a multi-Region key that signs or computes HMACs does not rotate, nor does the key of \
             a certificate authority; create a key with another name"
                .to_owned(),
        ));
    }
    let added = u32::try_from(record.used_materials().skip(1).count()).unwrap_or(u32::MAX);
    let latest = key_versions::first(key).saturating_add(added);
    if latest >= VERSIONS_MAX || record.to_bytes().len() > RECORD_BYTES_MAX {
        return Err(refuse_with(
            KmsException::LimitExceeded,
            "the key has no room for another version; create a key with another name",
        ));
    }
    Ok(())
}

fn unsupported(message: String) -> Failure {
    refuse_with(KmsException::UnsupportedOperation, message)
}
