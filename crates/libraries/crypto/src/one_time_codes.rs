//! Codes that devices for a second factor show: six digits that change every 30 seconds (RFC 6238, with HMAC-SHA-1).
//! Nothing here knows what time it is, or whether a code counted before.

use aws_lc_rs::hmac as backend;
use strongroom_base::Secret;

#[cfg(test)]
mod tests;

/// The length of a code, in digits.
pub const CODE_DIGITS: usize = 6;
/// How long a code is shown, in seconds: the default of RFC 6238 §4.1.
pub const STEP_SECONDS: i64 = 30;

/// The codes of one seed.
// The back end keeps the hashed pads inside its struct: boxed for the reason that `HmacKey` is.
pub struct OneTimeCodes(Box<backend::Key>);

impl OneTimeCodes {
    /// Prepares the codes of `seed`, of any length.
    pub fn new(seed: &[u8]) -> Self {
        // RFC 6238 §1.2: what is known to break SHA-1 does not break HMAC, and all devices have it.
        let algorithm = backend::HMAC_SHA1_FOR_LEGACY_USE_ONLY;
        Self(Box::new(backend::Key::new(algorithm, seed)))
    }

    /// The code of the step with this number, counted from the Unix epoch, as ASCII digits.
    pub fn at(&self, step: u64) -> Secret<[u8; CODE_DIGITS]> {
        let tag = backend::sign(&self.0, &step.to_be_bytes());
        let mut rest = truncated(tag.as_ref());
        let mut code = Secret::<[u8; CODE_DIGITS]>::zeroed();
        for digit in code.expose_mut().iter_mut().rev() {
            *digit = u8::try_from(rest % 10).map_or(b'0', |value| b'0' + value);
            rest /= 10;
        }
        code
    }
}

/// RFC 4226 §5.3: four bytes of the tag, which its last half byte chooses, without their sign.
fn truncated(tag: &[u8]) -> u32 {
    let offset = tag.last().map_or(0, |last| usize::from(last & 0xf));
    let chosen = tag.iter().skip(offset).take(4);
    chosen.fold(0_u32, |value, byte| (value << 8) | u32::from(*byte)) & 0x7fff_ffff
}
