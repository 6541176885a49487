//! Salted sessions, which authenticate a command and its response and encrypt the first parameter
//! of each (Part 1, "Authorizations and Acknowledgments" and "Session-based encryption").

use aws_lc_rs::cipher::{
    AES_128, AES_128_KEY_LEN, DecryptingKey, DecryptionContext, EncryptingKey, EncryptionContext,
    UnboundCipherKey,
};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::iv::FixedLength;
use strongroom_base::Secret;
use strongroom_crypto::cipher::Direction;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::derive_key;

use crate::Error;
use crate::connection::Connection;
use crate::storage_key::StorageKey;
use crate::wire::{AES_128_CFB, ALG_SHA256, Command, Digest, Handle, Name, Reader, sized};

const RH_NULL: Handle = [0x40, 0, 0, 0x07];
const RC_SUCCESS: [u8; 4] = [0; 4];

// The bits of `TPMA_SESSION`. Their names describe what the TPM does.
const CONTINUE_SESSION: u8 = 1 << 0;
const DECRYPT: u8 = 1 << 5;
const ENCRYPT: u8 = 1 << 6;

type Nonce = [u8; 32];

/// `TPM_SE`.
#[derive(Clone, Copy)]
pub(crate) enum SessionType {
    Hmac = 0,
    Policy = 1,
}

pub(crate) struct Session {
    pub(crate) handle: Handle,
    key: Secret<Digest>,
    tpm_nonce: Nonce,
}

/// The object that a command uses.
pub(crate) struct Entity<'a> {
    pub(crate) handle: Handle,
    pub(crate) name: &'a Name,
    pub(crate) auth_value: &'a [u8],
}

impl Session {
    /// Starts an unbound session whose key only the holder of `storage_key` can derive.
    pub(crate) fn start(
        tpm: &mut Connection<'_>,
        storage_key: &StorageKey,
        session_type: SessionType,
    ) -> Result<Self, Error> {
        let (salt, encrypted_salt) = storage_key.share_salt(tpm.env)?;
        let nonce: Nonce = tpm.env.random_bytes();
        let parameters = [
            &sized(&nonce)[..],
            &sized(&encrypted_salt),
            &[session_type as u8],
            &AES_128_CFB,
            &ALG_SHA256,
        ];
        let (handle, response) = tpm.create_handle(
            Command::StartAuthSession,
            &[storage_key.handle, RH_NULL],
            &[],
            &parameters.concat(),
        )?;
        let tpm_nonce: Nonce = Reader(&response.parameters).sized_array()?;
        // KDFa is the counter mode of SP 800-108.
        let salt = HmacSha256::new(salt.expose());
        Ok(Self {
            handle,
            key: derive_key(&salt, b"ATH", &[&tpm_nonce, &nonce]),
            tpm_nonce,
        })
    }

    /// Runs a command whose parameters are the `TPM2B` of `secret`, if any, and then `rest`.
    /// Returns the verified response in the same two parts.
    pub(crate) fn call(
        &mut self,
        tpm: &mut Connection<'_>,
        command: Command,
        entity: &Entity<'_>,
        secret: Option<Secret<Vec<u8>>>,
        rest: &[u8],
    ) -> Result<(Secret<Vec<u8>>, Vec<u8>), Error> {
        // The TPM strips trailing zeros from an auth value. That has no effect here, because HMAC
        // pads a key of up to 64 bytes with zeros.
        let key = Secret::from([self.key.expose(), entity.auth_value].concat());
        let key = HmacSha256::new(key.expose());
        let nonce: Nonce = tpm.env.random_bytes();

        let mut attributes = [CONTINUE_SESSION | ENCRYPT];
        let mut parameters = Vec::new();
        if let Some(mut secret) = secret {
            attributes = [CONTINUE_SESSION | ENCRYPT | DECRYPT];
            let nonces = [&nonce[..], &self.tpm_nonce];
            apply_cfb(Direction::Encrypt, &key, &nonces, secret.expose_mut());
            parameters = sized(secret.expose());
        }
        parameters.extend(rest);
        let digest = sha256(&[&command.code(), entity.name, &parameters]);
        let hmac = key.sign(&[&digest, &nonce, &self.tpm_nonce, &attributes]);
        let authorization = [&self.handle[..], &sized(&nonce), &attributes, &sized(&hmac)].concat();

        let response = tpm.call(command, &[entity.handle], &authorization, &parameters)?;

        let mut fields = Reader(&response.authorization);
        let tpm_nonce: Nonce = fields.sized_array()?;
        let attributes: [u8; 1] = fields.array()?;
        let hmac = fields.sized()?;
        fields.finish()?;
        let digest = sha256(&[&RC_SUCCESS, &command.code(), &response.parameters]);
        key.verify(&[&digest, &tpm_nonce, &nonce, &attributes], hmac)
            .map_err(|_| Error::Unauthentic)?;
        self.tpm_nonce = tpm_nonce;

        let mut fields = Reader(&response.parameters);
        let mut secret = Secret::from(fields.sized()?.to_vec());
        let nonces = [&tpm_nonce[..], &nonce];
        apply_cfb(Direction::Decrypt, &key, &nonces, secret.expose_mut());
        Ok((secret, fields.0.to_vec()))
    }
}

/// Encrypts or decrypts a parameter in place. The sender's nonce comes first.
fn apply_cfb(direction: Direction, key: &HmacSha256, nonces: &[&[u8]; 2], data: &mut [u8]) {
    let derived = derive_key(key, b"CFB", nonces);
    let (key, iv) = derived.expose().split_at(AES_128_KEY_LEN);
    let mut apply = || -> Result<(), Unspecified> {
        let key = UnboundCipherKey::new(&AES_128, key)?;
        let iv = FixedLength::try_from(iv)?;
        if direction == Direction::Encrypt {
            EncryptingKey::cfb128(key)?.less_safe_encrypt(data, EncryptionContext::Iv128(iv))?;
        } else {
            DecryptingKey::cfb128(key)?.decrypt(data, DecryptionContext::Iv128(iv))?;
        }
        Ok(())
    };
    // INVARIANT: only a key or IV of the wrong length fails. Continuing would send plaintext.
    apply().unwrap_or_else(|Unspecified| std::process::abort());
}
