//! Selections of platform configuration registers (PCRs) in the SHA-256 bank.

use std::fmt;
use std::str::FromStr;

use strongroom_base::input;

use crate::Error;
use crate::wire::ALG_SHA256;

/// The number of PCRs in a PC Client TPM.
const COUNT: u8 = 24;

/// A set of PCRs in the SHA-256 bank, written as `7`, `0,2,7` or `none`. The default is none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pcrs(u32);

impl Pcrs {
    pub(crate) fn only(index: u8) -> Self {
        Self(1 << index)
    }

    pub(crate) fn from_bitmap([low, middle, high]: [u8; 3]) -> Self {
        Self(u32::from_le_bytes([low, middle, high, 0]))
    }

    /// The `pcrSelect` field, in which PCR 0 is the lowest bit of the first byte.
    pub(crate) fn bitmap(self) -> [u8; 3] {
        let [low, middle, high, _] = self.0.to_le_bytes();
        [low, middle, high]
    }

    /// A `TPML_PCR_SELECTION` of one bank with a bitmap of three bytes.
    pub(crate) fn selection(self) -> Vec<u8> {
        [&1_u32.to_be_bytes()[..], &ALG_SHA256, &[3], &self.bitmap()].concat()
    }

    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The indexes in ascending order.
    pub(crate) fn indexes(self) -> impl Iterator<Item = u8> {
        (0..COUNT).filter(move |index| self.0 & (1 << index) != 0)
    }
}

impl FromStr for Pcrs {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let mut pcrs = Self::default();
        if input::trim(text) == "none" {
            return Ok(pcrs);
        }
        for index in text.split(',') {
            match input::trim(index).parse() {
                Ok(index @ 0..COUNT) => pcrs.0 |= Self::only(index).0,
                _ => return Err(Error::InvalidPcrs),
            }
        }
        Ok(pcrs)
    }
}

impl fmt::Display for Pcrs {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return out.write_str("none");
        }
        let indexes: Vec<_> = self.indexes().map(|index| index.to_string()).collect();
        out.write_str(&indexes.join(","))
    }
}
