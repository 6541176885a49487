//! Unseal secrets as people and files have them: a passphrase, or shares.

pub(crate) mod shares;

use std::path::Path;

use serde::{Deserialize, Serialize};
use strongroom_base::{FileFault, Secret, input};
pub(crate) use strongroom_cli_common::terminal::read;
use strongroom_key_process::share::UnsealShare;
use strongroom_key_protocol::slot::SlotStatus;
use strongroom_key_protocol::status::SealKind;

use crate::BoxError;

/// What some editors write before a text.
const BYTE_ORDER_MARK: char = '\u{feff}';
const NOT_A_SHARE: &str =
    "invalid share: it is mistyped or truncated, or is a passphrase where shares are needed";
/// The first line of a share's file.
const AGE_ARMOR: &str = "-----BEGIN AGE ENCRYPTED FILE-----";
const STILL_ENCRYPTED: &str = "this share is still encrypted; its custodian must run \
     `age --decrypt --identity KEY SHARE`, and pipe the output to this command with --secret-file -";

/// What unseals a domain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    Passphrase,
    Shares,
    /// The seal has slots of both kinds.
    Either,
}

impl Kind {
    /// What people bring to open one of `slots`; `None` if only hardware opens them.
    pub(crate) fn of(slots: &[SlotStatus]) -> Option<Self> {
        let mut kinds = slots.iter().map(|slot| slot.info.kind);
        let has_shares = kinds.clone().any(|kind| kind == SealKind::Shares);
        let has_other = kinds.any(|kind| kind != SealKind::Shares && !kind.is_hardware());
        match (has_other, has_shares) {
            (true, true) => Some(Self::Either),
            (true, false) => Some(Self::Passphrase),
            (false, true) => Some(Self::Shares),
            (false, false) => None,
        }
    }

    /// Decides which of the two `text` is.
    pub(crate) fn of_text(self, text: &str) -> Self {
        match self {
            Self::Either if shares::resembles_share(text) => Self::Shares,
            Self::Either => Self::Passphrase,
            known => known,
        }
    }

    /// What people are asked for.
    pub(crate) fn prompt(self) -> &'static str {
        match self {
            Self::Passphrase => "Passphrase",
            Self::Shares => "Share",
            Self::Either => "Passphrase or share",
        }
    }

    /// What the key process is to be offered of `text`, one after the other, until it opens. Errors name `file`, if `text` is from
    /// one.
    pub(crate) fn parts(
        self,
        text: &str,
        file: Option<&Path>,
    ) -> Result<Vec<Secret<Vec<u8>>>, BoxError> {
        if text.trim_start().starts_with(AGE_ARMOR) {
            return Err(STILL_ENCRYPTED.into());
        }
        match self.of_text(text) {
            Self::Passphrase | Self::Either => Ok(passphrase_candidates(text)),
            Self::Shares => match (shares::parse(text), file) {
                (Ok(shares), _) => Ok(shares.iter().map(UnsealShare::to_bytes).collect()),
                (Err(error), Some(file)) => Err(FileFault::new(file, NOT_A_SHARE)
                    .at_line(error.line())
                    .into()),
                (Err(_), None) => Err(NOT_A_SHARE.into()),
            },
        }
    }
}

/// Returns the passphrase as given, then without the white space that `init` does not allow in one.
fn passphrase_candidates(text: &str) -> Vec<Secret<Vec<u8>>> {
    let lines = text
        .split(['\r', '\n'])
        .map(|line| line.trim_matches(input::is_blank));
    let lines: Vec<_> = lines.filter(|line| !line.is_empty()).collect();
    let mut candidates = vec![Secret::new(text.as_bytes().to_vec())];
    // A line may have been wrapped at a space or inside a word.
    for separator in [" ", ""] {
        let joined = Secret::new(lines.join(separator));
        let cleaned = Secret::new(
            joined
                .expose()
                .replace(char::is_whitespace, " ")
                .into_bytes(),
        );
        if !lines.is_empty()
            && !candidates
                .iter()
                .any(|known| known.matches(cleaned.expose()))
        {
            candidates.push(cleaned);
        }
    }
    // An older seal can have the byte-order mark of a file as part of its passphrase.
    candidates.push(format!("{BYTE_ORDER_MARK}{text}").into_bytes().into());
    candidates
}

/// Whether a passphrase would easily become another where it is typed or saved again.
pub(crate) fn is_fragile(passphrase: &str) -> bool {
    let is_unseen = |character: char| {
        let is_white = character.is_whitespace() && character != ' ';
        is_white || character.is_control() || character == BYTE_ORDER_MARK
    };
    passphrase.trim() != passphrase || passphrase.contains(is_unseen)
}

#[cfg(test)]
mod tests;
