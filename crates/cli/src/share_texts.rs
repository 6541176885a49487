//! Formats new unseal shares for the people who keep them.

use std::fmt::Write;

use strongroom_base::Secret;
use strongroom_commands::Masking;
use strongroom_key_process::share::UnsealShare;

use crate::BoxError;

/// More than the most shares and an access key take as text.
const SECRETS_BYTES_MAX: usize = 64 * 1024;

pub(crate) fn share_text(share: &Secret<Vec<u8>>) -> Result<Secret<String>, BoxError> {
    let share = UnsealShare::from_bytes(share.expose());
    Ok(share
        .map_err(|_| "the key process returned an invalid share")?
        .to_text())
}

/// Hides new shares in the log of a job.
pub(crate) fn hide_shares(masking: &Masking, shares: &[Secret<Vec<u8>>]) -> Result<(), BoxError> {
    if shares.is_empty() {
        return Ok(());
    }
    let texts: Vec<_> = shares.iter().map(share_text).collect::<Result<_, _>>()?;
    masking.hide(texts.iter().map(|text| text.expose().as_str()))
}

/// Returns new shares under their heading, or an empty text if there are none.
pub(crate) fn shares_text(shares: &[Secret<Vec<u8>>]) -> Result<Secret<String>, BoxError> {
    // There is room for all of it: growing would leave copies.
    let mut secrets = Secret::new(String::with_capacity(SECRETS_BYTES_MAX));
    let text = secrets.expose_mut();
    if !shares.is_empty() {
        text.push_str("The unseal shares are shown only once. Give each to a different person:\n");
    }
    for share in shares {
        writeln!(text, "{}", share_text(share)?.expose())?;
    }
    Ok(secrets)
}
