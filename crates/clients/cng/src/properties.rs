//! The properties of providers and keys (`NCRYPT_…_PROPERTY`).

use windows_sys::Win32::Foundation::NTE_NOT_FOUND;
use windows_sys::Win32::Security::Cryptography::{
    NCRYPT_ALLOW_EXPORT_FLAG, NCRYPT_ALLOW_SIGNING_FLAG, NCRYPT_IMPL_SOFTWARE_FLAG,
    NCRYPT_MAX_KEY_NAME_LENGTH,
};

use crate::PROVIDER_NAME;
use crate::error::{Error, Result};
use crate::handles::Provider;
use crate::key::Key;
use crate::sync::lock;
use crate::text::wide;

/// The major version is in the high word.
const VERSION: u32 = 1 << 16;
/// A self-relative `SECURITY_DESCRIPTOR` with a null DACL: Windows accounts do not restrict access.
const NO_ACL: [u32; 5] = [0x8004_0001, 0, 0, 0, 0];

pub(crate) fn of_provider(provider: &Provider, property: &str) -> Result<Vec<u8>> {
    match property {
        "Name" => Ok(string(PROVIDER_NAME)),
        "Use Context" => lock(&provider.use_context).clone().ok_or_else(not_found),
        _ => of_any(property),
    }
}

pub(crate) fn of_key(key: &Key, property: &str) -> Result<Vec<u8>> {
    let settings = key.settings();
    let algorithm = settings.algorithm;
    Ok(match property {
        "Name" | "Unique Name" => string(key.name.as_ref().ok_or_else(not_found)?),
        "Algorithm Name" => string(algorithm.name),
        "Algorithm Group" => string(algorithm.group),
        "Length" | "PublicKeyLength" => numbers([settings.bits]),
        "Lengths" => numbers([
            algorithm.bits_min,
            algorithm.bits_max,
            algorithm.bits_step,
            algorithm.bits_min,
        ]),
        "Block Length" => numbers([settings.bits.div_ceil(8)]),
        "SignatureLength" => numbers([algorithm.signature_bytes(settings.bits)]),
        "Export Policy" if settings.is_extractable => numbers([NCRYPT_ALLOW_EXPORT_FLAG]),
        "Export Policy" => numbers([0]),
        "Key Usage" => numbers([reported_usage(settings.usage)]),
        "Key Type" => numbers([key.machine_flag]),
        "Security Descr" => numbers(NO_ACL),
        _ => return of_any(property),
    })
}

pub(crate) fn set_on_provider(provider: &Provider, property: &str, value: &[u8]) -> Result<()> {
    match property {
        "Use Context" => *lock(&provider.use_context) = Some(value.to_vec()),
        _ => return set_on_any(property, value),
    }
    Ok(())
}

pub(crate) fn set_on_key(key: &Key, property: &str, value: &[u8]) -> Result<()> {
    if !matches!(property, "Length" | "Key Usage" | "Export Policy") {
        return set_on_any(property, value);
    }
    let value = value
        .try_into()
        .map_err(|_| Error::invalid("the value must have four bytes"))?;
    key.change(|mut settings| {
        match (property, u32::from_le_bytes(value)) {
            ("Length", bits) if settings.algorithm.can_generate(bits) => settings.bits = bits,
            ("Key Usage", usage)
                if key.stored().is_ok() && usage == reported_usage(settings.usage) => {}
            ("Key Usage", usage) if usage & NCRYPT_ALLOW_SIGNING_FLAG != 0 => {
                settings.usage = usage & settings.algorithm.usages;
            }
            ("Export Policy", 0) => settings.is_extractable = false,
            ("Export Policy", NCRYPT_ALLOW_EXPORT_FLAG) => settings.is_extractable = true,
            (_, number) => {
                return Err(Error::unsupported(format!(
                    "the value {number} is not supported"
                )));
            }
        }
        Ok(settings)
    })
}

/// The provider only signs. A key's other usages apply to PKCS#11.
fn reported_usage(usage: u32) -> u32 {
    usage & NCRYPT_ALLOW_SIGNING_FLAG
}

fn of_any(property: &str) -> Result<Vec<u8>> {
    match property {
        "Version" => Ok(numbers([VERSION])),
        "Impl Type" => Ok(numbers([NCRYPT_IMPL_SOFTWARE_FLAG])),
        "Max Name Length" => Ok(numbers([NCRYPT_MAX_KEY_NAME_LENGTH])),
        "Security Descr Support" => Ok(numbers([0])),
        _ => Err(not_found()),
    }
}

fn set_on_any(property: &str, value: &[u8]) -> Result<()> {
    match (property, value) {
        // These only describe prompts. The second number of a UI policy would demand one.
        ("HWND Handle" | "Use Context", _) | ("UI Policy", [_, _, _, _, 0, 0, 0, 0, ..]) => Ok(()),
        ("Security Descr", _) => Err(Error::unsupported(
            "the crypto user decides access, not an ACL",
        )),
        _ => Err(Error::unsupported("the property cannot be set")),
    }
}

/// .NET probes for optional properties, and throws an exception on any other status.
fn not_found() -> Error {
    Error::new(NTE_NOT_FOUND, "there is no such property")
}

fn string(text: &str) -> Vec<u8> {
    wide(text).into_iter().flat_map(u16::to_le_bytes).collect()
}

fn numbers<const N: usize>(numbers: [u32; N]) -> Vec<u8> {
    numbers.map(u32::to_le_bytes).concat()
}
