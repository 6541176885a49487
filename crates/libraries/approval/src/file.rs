//! The file that approvers pass on: the text of a request, an empty line, and one line
//! `Signature: FINGERPRINT BASE64` for each approver.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_base::hex;

use crate::{Error, Fingerprint, KEY_BITS, Request, Signature, TEXT_BYTES_MAX};

/// The maximum number of signatures in a file.
pub const SIGNATURES_MAX: usize = 32;
/// The maximum size of a file, even if an editor has converted it to UTF-16.
pub const FILE_BYTES_MAX: u64 = 4 * TEXT_BYTES_MAX as u64;
const SIGNATURE: &str = "Signature: ";

/// A request with the signatures that it has collected. They are not verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestFile {
    /// The request.
    pub request: Request,
    /// The signatures, at most [`SIGNATURES_MAX`].
    pub signatures: Vec<Signature>,
}

impl RequestFile {
    /// Reads a file. Mail programs may have added empty lines before it, and white space after
    /// its lines.
    ///
    /// # Errors
    /// The errors of [`Request::parse`], and [`Error::TooManySignatures`].
    pub fn parse(file: &str) -> Result<Self, Error> {
        let lines = file.lines().map(str::trim_end);
        let skipped = lines.clone().take_while(|line| line.is_empty()).count();
        let mut lines = lines.zip(1..).skip(skipped);
        let signed = lines.by_ref().take_while(|(line, _)| !line.is_empty());
        let text: String = signed.flat_map(|(line, _)| [line, "\n"]).collect();
        let request = Request::parse(&text).map_err(|error| match error {
            Error::Malformed(number) => Error::Malformed(number + skipped),
            other => other,
        })?;
        let signatures = lines
            .filter(|(line, _)| !line.is_empty())
            .map(|(line, number)| parse_signature(line).ok_or(Error::Malformed(number)));
        let signatures: Vec<_> = signatures.collect::<Result<_, _>>()?;
        if signatures.len() > SIGNATURES_MAX {
            return Err(Error::TooManySignatures);
        }
        Ok(Self {
            request,
            signatures,
        })
    }

    /// Adds `signature`, in place of any earlier one by the same key.
    ///
    /// # Errors
    /// [`Error::TooManySignatures`] if there is no room for it.
    pub fn add(&mut self, signature: Signature) -> Result<(), Error> {
        self.signatures.retain(|other| other.key != signature.key);
        if self.signatures.len() >= SIGNATURES_MAX {
            return Err(Error::TooManySignatures);
        }
        self.signatures.push(signature);
        Ok(())
    }
}

impl From<Request> for RequestFile {
    fn from(request: Request) -> Self {
        Self {
            request,
            signatures: Vec::new(),
        }
    }
}

impl fmt::Display for RequestFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "{}", self.request.text())?;
        for Signature { key, value } in &self.signatures {
            writeln!(formatter, "{SIGNATURE}{key} {}", STANDARD.encode(value))?;
        }
        Ok(())
    }
}

fn parse_signature(line: &str) -> Option<Signature> {
    let (key, value) = line.strip_prefix(SIGNATURE)?.split_once(' ')?;
    let key = Fingerprint(hex::decode_lower(key)?);
    let value = STANDARD.decode(value).ok()?;
    (value.len() == KEY_BITS / 8).then_some(Signature { key, value })
}
