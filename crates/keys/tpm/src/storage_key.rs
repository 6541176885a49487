//! The storage root key: the parent of sealed objects, and the recipient of each session's salt.
//!
//! The TPM derives it from the owner hierarchy's seed, so it is the same until the TPM is cleared.

use strongroom_base::{Env, Secret};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::ec;
use strongroom_crypto::signature::{Curve, EcKeyPair};

use crate::Error;
use crate::connection::{Connection, EMPTY_PASSWORD};
use crate::wire::{
    AES_128_CFB, ALG_ECC, ALG_NULL, ALG_SHA256, Command, Digest, EMPTY, Handle, NO_CREATION_DATA,
    Name, Reader, attribute, name_of, sized,
};

const RH_OWNER: Handle = [0x40, 0, 0, 0x01];
const ECC_NIST_P256: [u8; 2] = [0, 0x03];
const COORDINATE_BYTES: usize = 32;

pub(crate) struct StorageKey {
    pub(crate) handle: Handle,
    /// Computed from the public key. The name that the TPM reports proves nothing.
    pub(crate) name: Name,
    /// The x-coordinate as the TPM encodes it.
    x: Vec<u8>,
    spki: Vec<u8>,
}

impl StorageKey {
    pub(crate) fn create(tpm: &mut Connection<'_>) -> Result<Self, Error> {
        let zero = sized(&[0; COORDINATE_BYTES]);
        let parameters = [
            &sized(&[EMPTY, EMPTY].concat())[..],
            &sized(&[&template()[..], &zero, &zero].concat()),
            &NO_CREATION_DATA,
        ];
        let (handle, response) = tpm.create_handle(
            Command::CreatePrimary,
            &[RH_OWNER],
            EMPTY_PASSWORD,
            &parameters.concat(),
        )?;
        Self::parse(handle, Reader(&response.parameters).sized()?)
    }

    /// Returns a new salt, and the `TPMS_ECC_POINT` from which only this key derives it (Part 1,
    /// "ECC Secret Sharing").
    pub(crate) fn share_salt(&self, env: &Env) -> Result<(Secret<Digest>, Vec<u8>), Error> {
        let mut scalar = Secret::<[u8; COORDINATE_BYTES]>::zeroed();
        env.random.fill(scalar.expose_mut());
        // One number in 2^32 exceeds the order of the curve.
        let ephemeral = ec::from_number(Curve::P256, scalar.expose())
            .unwrap_or_else(|_| EcKeyPair::generate(Curve::P256));
        let shared = ephemeral.agree(&self.spki);
        let shared = shared.map_err(|_| Error::InvalidResponse)?;
        // A SubjectPublicKeyInfo ends with the two coordinates.
        let spki = ephemeral.public_spki();
        let (rest, y) = spki.split_at(spki.len() - COORDINATE_BYTES);
        let (_, x) = rest.split_at(rest.len() - COORDINATE_BYTES);
        // KDFe, of which one block is enough.
        let counter = 1_u32.to_be_bytes();
        let salt = Secret::new(sha256(&[
            &counter,
            shared.expose(),
            b"SECRET\0",
            x,
            &self.x,
        ]));
        Ok((salt, [sized(x), sized(y)].concat()))
    }

    fn parse(handle: Handle, public: &[u8]) -> Result<Self, Error> {
        let mut fields = Reader(public);
        fields.literal(&template())?;
        let (x, y) = (fields.sized()?, fields.sized()?);
        fields.finish()?;
        // SEC 1 §2.3.3. A TPM may omit leading zeros.
        let mut point = vec![0x04];
        for coordinate in [x, y] {
            let zeros = COORDINATE_BYTES.checked_sub(coordinate.len());
            point.resize(point.len() + zeros.ok_or(Error::InvalidResponse)?, 0);
            point.extend(coordinate);
        }
        ec::check_point(Curve::P256, &point).map_err(|_| Error::InvalidResponse)?;
        Ok(Self {
            handle,
            name: name_of(public),
            x: x.to_vec(),
            spki: ec::spki_of_point(Curve::P256, &point),
        })
    }
}

/// The `TPMT_PUBLIC` up to its `unique` field (TCG TPM v2.0 Provisioning Guidance §7.5.1).
fn template() -> Vec<u8> {
    let attributes = attribute::FIXED_TPM
        | attribute::FIXED_PARENT
        | attribute::SENSITIVE_DATA_ORIGIN
        | attribute::USER_WITH_AUTH
        | attribute::NO_DA
        | attribute::RESTRICTED
        | attribute::DECRYPT;
    let (policy, scheme, kdf) = (EMPTY, ALG_NULL, ALG_NULL);
    [
        &ALG_ECC[..],
        &ALG_SHA256,
        &attributes.to_be_bytes(),
        &policy,
        &AES_128_CFB,
        &scheme,
        &ECC_NIST_P256,
        &kdf,
    ]
    .concat()
}
