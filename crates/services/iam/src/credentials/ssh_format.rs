//! RSA public keys as SSH and OpenSSL write them: `ssh-rsa …` (RFC 4253, section 6.6) and PEM of a SubjectPublicKeyInfo.
//! Between the two is the DER RSAPublicKey (RFC 8017).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::SubjectPublicKeyInfoDer;
use rustls::pki_types::pem::PemObject;
use strongroom_aws::pem;
use strongroom_crypto::der::{self, NotDer, Reader};
use strongroom_crypto::rsa_public_key::{fingerprint, pkcs1_of_spki, spki_of_pkcs1};

/// IAM API, UploadSSHPublicKey, SSHPublicKeyBody.
const MODULUS_BITS_MIN: usize = 2048;
/// What OpenSSH reads, too.
const MODULUS_BITS_MAX: usize = 16384;
const ALGORITHM: &str = "ssh-rsa";

/// The DER RSAPublicKey of a key in either form; `None` of anything else, and of a key that is too short or long.
pub(super) fn read(body: &str) -> Option<Vec<u8>> {
    let pkcs1 = match body.strip_prefix("-----BEGIN ") {
        Some(_) => {
            let spki = SubjectPublicKeyInfoDer::from_pem_slice(body.as_bytes()).ok()?;
            pkcs1_of_spki(&spki).ok()?.to_vec()
        }
        None => of_ssh(body)?,
    };
    let (modulus, exponent) = numbers(&pkcs1).ok()?;
    let bits = MODULUS_BITS_MIN..=MODULUS_BITS_MAX;
    let is_key = bits.contains(&length_in_bits(modulus)?) && is_odd_and_positive(exponent);
    is_key.then_some(pkcs1)
}

/// Whether `body` is written as `ssh-rsa …`.
pub(super) fn is_ssh(body: &str) -> bool {
    body.starts_with(ALGORITHM)
}

/// `ssh-rsa …` of a DER RSAPublicKey.
pub(super) fn in_ssh(pkcs1: &[u8]) -> Result<String, NotDer> {
    Ok(format!("{ALGORITHM} {}", STANDARD.encode(blob(pkcs1)?)))
}

/// PEM of a DER RSAPublicKey.
pub(super) fn in_pem(pkcs1: &[u8]) -> String {
    pem::encode(pem::PUBLIC_KEY, &spki_of_pkcs1(pkcs1))
}

/// IAM API, SSHPublicKey, Fingerprint: MD5, as `ssh-keygen -l -E md5` writes it.
pub(super) fn fingerprint_of(pkcs1: &[u8]) -> Result<String, NotDer> {
    let digest = fingerprint(&blob(pkcs1)?);
    let pairs = digest.iter().map(|byte| format!("{byte:02x}"));
    Ok(pairs.collect::<Vec<_>>().join(":"))
}

fn of_ssh(body: &str) -> Option<Vec<u8>> {
    let mut words = body.split_ascii_whitespace();
    if words.next() != Some(ALGORITHM) {
        return None;
    }
    let blob = STANDARD.decode(words.next()?).ok()?;
    let (algorithm, rest) = string(&blob)?;
    let (exponent, rest) = string(rest)?;
    let (modulus, rest) = string(rest)?;
    if algorithm != ALGORITHM.as_bytes() || !rest.is_empty() {
        return None;
    }
    // Both write integers in the fewest bytes of two's complement.
    let [modulus, exponent] = [modulus, exponent].map(|one| der::element(der::INTEGER, &[one]));
    Some(der::sequence(&[&modulus, &exponent]))
}

/// A string of SSH (RFC 4251, section 5), and what follows it.
fn string(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    rest.split_at_checked(length)
}

fn blob(pkcs1: &[u8]) -> Result<Vec<u8>, NotDer> {
    let (modulus, exponent) = numbers(pkcs1)?;
    let mut blob = Vec::new();
    for part in [ALGORITHM.as_bytes(), exponent, modulus] {
        let length = u32::try_from(part.len()).map_err(|_| NotDer)?;
        blob.extend(length.to_be_bytes());
        blob.extend(part);
    }
    Ok(blob)
}

/// Modulus and exponent, as the contents of their INTEGERs.
fn numbers(pkcs1: &[u8]) -> Result<(&[u8], &[u8]), NotDer> {
    let mut numbers = Reader::new(der::read_one(der::SEQUENCE, pkcs1)?);
    let (modulus, exponent) = (numbers.read(der::INTEGER)?, numbers.read(der::INTEGER)?);
    numbers.finish()?;
    Ok((modulus, exponent))
}

/// The length of a positive number in its fewest bytes; `None` of any other.
fn length_in_bits(number: &[u8]) -> Option<usize> {
    let digits = match number {
        [0, first, ..] if *first >= 0x80 => number.get(1..)?,
        [first, ..] if (1..0x80).contains(first) => number,
        _ => return None,
    };
    let zeros = usize::try_from(digits.first()?.leading_zeros()).ok()?;
    (digits.len() * 8).checked_sub(zeros)
}

fn is_odd_and_positive(number: &[u8]) -> bool {
    let is_odd = number.last().is_some_and(|last| !last.is_multiple_of(2));
    is_odd && length_in_bits(number).is_some_and(|bits| bits > 1)
}

#[cfg(test)]
mod tests;
