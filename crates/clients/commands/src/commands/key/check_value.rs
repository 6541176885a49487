//! The check values of an AES key, as people read and type them. A partner's form may use either
//! method, and rarely names it.

use std::fmt;

use serde_json::{Value, json};
use strongroom_base::{hex, input};
use strongroom_crypto::check_value::{self, CMAC_BYTES, LEGACY_BYTES};

use crate::BoxError;

/// The check values of a key or component in both methods.
pub(super) struct CheckValues {
    cmac: [u8; CMAC_BYTES],
    legacy: [u8; LEGACY_BYTES],
}

/// The check value that a key must have.
#[derive(Clone)]
pub(super) struct Expected(Vec<u8>);

impl CheckValues {
    pub(super) fn of(key: &[u8]) -> Result<Self, BoxError> {
        match (check_value::cmac(key), check_value::legacy(key)) {
            (Ok(cmac), Ok(legacy)) => Ok(Self { cmac, legacy }),
            _ => Err("only an AES key has a check value".into()),
        }
    }

    /// AWS Payment Cryptography keeps three bytes of the CMAC, so those can be of either method.
    pub(super) fn matches(&self, Expected(bytes): &Expected) -> bool {
        self.cmac.starts_with(bytes) || *bytes == self.legacy
    }

    /// Returns the CMAC check value alone, with the name of its method.
    pub(super) fn cmac(&self) -> String {
        format!("{} (CMAC)", digits(&self.cmac))
    }

    pub(super) fn to_json(&self) -> Value {
        json!({ "Cmac": digits(&self.cmac), "Legacy": digits(&self.legacy) })
    }
}

impl fmt::Display for CheckValues {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}, {} (legacy)", self.cmac(), digits(&self.legacy))
    }
}

impl Expected {
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        let mut bytes = vec![0; CMAC_BYTES];
        let Some(count @ (6 | 8 | 10)) = input::hex_into(text, &mut bytes) else {
            return Err("a check value has 6, 8 or 10 hexadecimal digits");
        };
        bytes.truncate(count / 2);
        Ok(Self(bytes))
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&digits(&self.0))
    }
}

fn digits(bytes: &[u8]) -> String {
    hex::encode(bytes).to_ascii_uppercase()
}

#[cfg(test)]
mod tests;
