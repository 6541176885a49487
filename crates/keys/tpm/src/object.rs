//! The command sequences that create a sealed object and unseal it.

use strongroom_base::Secret;
use strongroom_crypto::digest::Sha256;
use strongroom_crypto::hmac::HmacSha256;

use crate::connection::{Connection, EMPTY_PASSWORD};
use crate::sealed::Conditions;
use crate::session::{Entity, Session, SessionType};
use crate::storage_key::StorageKey;
use crate::wire::{Command, Digest, EMPTY, NO_CREATION_DATA, Reader, name_of, sized};
use crate::{Error, Pcrs, Policy, Sealed};

/// The HMAC key that turns a PIN into an auth value, which is limited to the length of a digest.
const PIN_LABEL: &[u8] = b"strongroom tpm pin v1";
/// How often the policy is evaluated again because a PCR was extended before it was used.
pub(crate) const POLICY_RESTARTS_MAX: usize = 16;

pub(crate) fn create(
    tpm: &mut Connection<'_>,
    key: &StorageKey,
    secret: &Secret<[u8; 32]>,
    policy: &Policy<'_>,
) -> Result<Sealed, Error> {
    let conditions = Conditions {
        has_pin: policy.pin.is_some(),
        pcrs: match policy.pcrs {
            pcrs if pcrs.is_empty() => None,
            pcrs => Some((pcrs, digest_pcrs(tpm, pcrs)?)),
        },
    };
    let auth_value = Secret::from(sized(auth_value(policy.pin).expose()));
    let data = Secret::from(sized(secret.expose()));
    let sensitive = Secret::from([auth_value.expose().as_slice(), data.expose()].concat());
    let public = sized(&[&conditions.template()[..], &EMPTY].concat());
    let rest = [&public[..], &NO_CREATION_DATA].concat();
    let parent = Entity {
        handle: key.handle,
        name: &key.name,
        auth_value: &[],
    };
    let mut session = Session::start(tpm, key, SessionType::Hmac)?;
    let (private, rest) = session.call(tpm, Command::Create, &parent, Some(sensitive), &rest)?;
    Sealed::new(
        key.name,
        conditions,
        Reader(&rest).sized()?,
        private.expose(),
    )
}

pub(crate) fn unseal(
    tpm: &mut Connection<'_>,
    key: &StorageKey,
    sealed: &Sealed,
    pin: Option<&Secret<String>>,
) -> Result<Secret<[u8; 32]>, Error> {
    // Loading needs no session: it carries no secret, and Unseal's HMAC covers the object's name.
    let areas = [sized(&sealed.private), sized(&sealed.public)].concat();
    let (handle, _) = tpm.create_handle(Command::Load, &[key.handle], EMPTY_PASSWORD, &areas)?;
    let auth_value = auth_value(pin);
    let object = Entity {
        handle,
        name: &name_of(&sealed.public),
        auth_value: auth_value.expose(),
    };
    let mut session = Session::start(tpm, key, SessionType::Policy)?;
    for _ in 0..=POLICY_RESTARTS_MAX {
        tpm.call(Command::PolicyAuthValue, &[session.handle], &[], &[])?;
        if let Some((pcrs, digest)) = sealed.conditions.pcrs {
            let parameters = [sized(&digest), pcrs.selection()].concat();
            tpm.call(Command::PolicyPcr, &[session.handle], &[], &parameters)?;
        }
        match session.call(tpm, Command::Unseal, &object, None, &[]) {
            Ok((secret, _)) => return Secret::from_slice(secret.expose()).ok_or(Error::Damaged),
            // Extending even an unselected PCR, as IMA does, invalidates the session. The TPM
            // notices that before it checks the PIN.
            Err(Error::PcrsUnstable) => {
                tpm.call(Command::PolicyRestart, &[session.handle], &[], &[])?;
            }
            Err(error) => return Err(error),
        }
    }
    Err(Error::PcrsUnstable)
}

/// Hashes the current values of `pcrs`. The trial unseal exposes a forged value.
fn digest_pcrs(tpm: &mut Connection<'_>, pcrs: Pcrs) -> Result<Digest, Error> {
    let mut digest = Sha256::new();
    for index in pcrs.indexes() {
        digest.update(&read_pcr(tpm, index)?);
    }
    Ok(digest.finish())
}

pub(crate) fn read_pcr(tpm: &mut Connection<'_>, index: u8) -> Result<Digest, Error> {
    let response = tpm.call(Command::PcrRead, &[], &[], &Pcrs::only(index).selection())?;
    let mut fields = Reader(&response.parameters);
    let _update_counter = fields.u32()?;
    for _ in 0..fields.u32()? {
        let [_, _, bitmap_bytes] = fields.array()?;
        fields.bytes(bitmap_bytes.into())?;
    }
    // The TPM silently skips a PCR that is not allocated, here and in a policy.
    if fields.u32()? == 0 {
        return Err(Error::PcrNotAllocated(index));
    }
    fields.sized_array()
}

fn auth_value(pin: Option<&Secret<String>>) -> Secret<Vec<u8>> {
    let Some(pin) = pin else {
        return Vec::new().into();
    };
    let mut value = Secret::<Digest>::zeroed();
    HmacSha256::new(PIN_LABEL).derive(&[pin.expose().as_bytes()], value.expose_mut());
    value.expose().to_vec().into()
}
