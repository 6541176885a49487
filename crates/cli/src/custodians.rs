//! Encrypts each new share to its custodian, in the format of age (https://c2sp.org/age).

mod files;
mod recipient;

use std::path::Path;

use strongroom_admin::custodians::{NewCustodian, ShareKey};
use strongroom_base::Secret;
use strongroom_crypto::shamir::{SHARES_MAX, THRESHOLD_MIN};

use crate::BoxError;
use crate::operator::{command, quoted};
use crate::share_texts::share_text;
use recipient::Recipient;

pub(crate) use files::ShareFiles;

/// The custodians of a new slot, in the order of their shares.
pub(crate) struct Custodians {
    slot: String,
    threshold: u8,
    recipients: Vec<Recipient>,
}

/// A share that only its custodian can read.
pub(crate) struct EncryptedShare {
    pub(crate) file_name: String,
    /// The content of its file, in age's ASCII armor.
    pub(crate) text: String,
    pub(crate) custodian: NewCustodian,
}

/// Why the options do not describe a set of custodians.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("give --share-to once for each custodian, {THRESHOLD_MIN} to {SHARES_MAX} times")]
    Count,
    #[error("--threshold must not exceed the number of --share-to options")]
    Threshold,
    // The value is not shown, because it may be a private key.
    #[error("--share-to number {0}: {1}")]
    Recipient(usize, recipient::Error),
    #[error(
        "--share-to number {0} and number {1} are the same recipient, who would hold two shares; \
         give each custodian's own recipient"
    )]
    Repeated(usize, usize),
}

impl Custodians {
    /// Reads the values of `--share-to` for the new `slot`. Returns `None` if there are none.
    pub(crate) fn parse(
        slot: &str,
        values: &[String],
        threshold: Option<u8>,
    ) -> Result<Option<Self>, Error> {
        let Some(threshold) = threshold.filter(|_| !values.is_empty()) else {
            return Ok(None);
        };
        if !(usize::from(THRESHOLD_MIN)..=usize::from(SHARES_MAX)).contains(&values.len()) {
            return Err(Error::Count);
        }
        if usize::from(threshold) > values.len() {
            return Err(Error::Threshold);
        }
        let mut recipients: Vec<Recipient> = Vec::new();
        for (value, number) in values.iter().zip(1..) {
            let new = Recipient::read(value).map_err(|error| Error::Recipient(number, error))?;
            if let Some(index) = recipients.iter().position(|it| it.label == new.label) {
                return Err(Error::Repeated(index + 1, number));
            }
            recipients.push(new);
        }
        Ok(Some(Self {
            slot: slot.to_owned(),
            threshold,
            recipients,
        }))
    }

    pub(crate) fn threshold(&self) -> u8 {
        self.threshold
    }

    pub(crate) fn count(&self) -> u8 {
        u8::try_from(self.recipients.len()).unwrap_or(SHARES_MAX)
    }

    /// Returns the file name and the recipient of each share.
    pub(crate) fn files(&self) -> impl Iterator<Item = (String, &str)> {
        let numbered = self.recipients.iter().zip(1..=SHARES_MAX);
        numbered.map(|(recipient, number)| {
            let name = format!("{}-share-{number}.age", self.slot);
            (name, recipient.label.as_str())
        })
    }

    /// Encrypts each of `shares` to its custodian.
    pub(crate) fn encrypt(
        &self,
        shares: &[Secret<Vec<u8>>],
    ) -> Result<Vec<EncryptedShare>, BoxError> {
        let mut encrypted = Vec::new();
        for (((file_name, _), recipient), share) in self.files().zip(&self.recipients).zip(shares) {
            let line = Secret::new([share_text(share)?.expose().as_str(), "\n"].concat());
            encrypted.push(EncryptedShare {
                file_name,
                text: recipient.encrypt(line.expose().as_bytes())?,
                custodian: NewCustodian {
                    recipient: recipient.label.clone(),
                    verifier: ShareKey::of(share).verifier(),
                },
            });
        }
        Ok(encrypted)
    }

    /// Tells the operator who gets which file in `folder`.
    pub(crate) fn handover(&self, folder: &Path) -> String {
        let mut text = "Give each file to its custodian, who alone can decrypt it:\n".to_owned();
        for (name, recipient) in self.files() {
            text += &format!("  {}  {recipient}\n", quoted(&folder.join(name)));
        }
        text
    }

    /// Tells the custodians of a new server, which has the file `config`, what to run.
    pub(crate) fn first_steps(&self, config: &Path) -> String {
        format!(
            "\n{} custodians then each run:\n{}\n\nOnce the server is open, every custodian runs:\n{}",
            self.threshold,
            with_share(&command("unseal", config)),
            with_share(&command("slot acknowledge", config))
        )
    }
}

/// Returns the pipeline with which a custodian gives their share to `command`.
pub(crate) fn with_share(command: &str) -> String {
    format!("age --decrypt --identity KEY SHARE | {command} --secret-file -")
}

#[cfg(test)]
mod tests;
