//! A fast hash of short byte strings, for tables in memory. An attacker who chooses the bytes can
//! cause collisions, so a table that uses it must bound the cost of a lookup.

/// 2^64 divided by the golden ratio, odd.
const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

/// Returns the hash of `bytes` under `seed`.
#[inline]
pub fn fold(seed: u64, bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let length = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
    let state = words.iter().fold(mix(seed ^ length), |state, word| {
        mix(state ^ u64::from_le_bytes(*word))
    });
    let last = rest
        .iter()
        .fold(0, |last, byte| last << 8 | u64::from(*byte));
    mix(state ^ last)
}

/// Combines both halves of a wide product, so that every bit of `state` affects both the high and
/// the low bits.
#[inline]
fn mix(state: u64) -> u64 {
    let product = u128::from(state) * u128::from(FACTOR);
    let high = u64::try_from(product >> 64).unwrap_or(0);
    state.wrapping_mul(FACTOR) ^ high
}

#[cfg(test)]
mod tests;
