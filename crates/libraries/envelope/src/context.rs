//! The encryption context as messages have it (framework/structures, "Encryption Context").

use std::collections::BTreeMap;

/// Pairs that a message and its data key are bound to; anybody can read them. The order is the format's: that of the
/// keys' bytes.
pub type Context = BTreeMap<String, String>;

/// What keys begin with that belong to the format.
pub const RESERVED_PREFIX: &str = "aws-crypto-";

/// Where a signed message has its public key (framework/default-cmm).
pub(crate) const PUBLIC_KEY: &str = "aws-crypto-public-key";

/// The length of the pairs, and the pairs; `None` when they are longer than the format can say.
pub(crate) fn encode(context: &Context) -> Option<Vec<u8>> {
    if context.is_empty() {
        return Some(vec![0, 0]);
    }
    let mut pairs = u16::try_from(context.len()).ok()?.to_be_bytes().to_vec();
    for text in context.iter().flat_map(|(key, value)| [key, value]) {
        append(&mut pairs, text.as_bytes())?;
    }
    let mut encoded = Vec::with_capacity(pairs.len() + 2);
    append(&mut encoded, &pairs)?;
    Some(encoded)
}

/// Appends the length of `bytes`, and `bytes`; `None` when there are more than 65,535.
pub(crate) fn append(out: &mut Vec<u8>, bytes: &[u8]) -> Option<()> {
    out.extend(u16::try_from(bytes.len()).ok()?.to_be_bytes());
    out.extend(bytes);
    Some(())
}

/// The context in `pairs`, which [`encode`] has behind their length; `None` when they are no such pairs, or one key is
/// there twice.
pub(crate) fn decode(mut pairs: &[u8]) -> Option<Context> {
    let mut context = Context::new();
    if pairs.is_empty() {
        return Some(context);
    }
    let count = take_number(&mut pairs)?;
    for _ in 0..count {
        let (key, value) = (take_text(&mut pairs)?, take_text(&mut pairs)?);
        if context.insert(key, value).is_some() {
            return None;
        }
    }
    (count > 0 && pairs.is_empty()).then_some(context)
}

fn take_number(from: &mut &[u8]) -> Option<u16> {
    let (number, rest) = from.split_first_chunk()?;
    *from = rest;
    Some(u16::from_be_bytes(*number))
}

fn take_text(from: &mut &[u8]) -> Option<String> {
    let length = usize::from(take_number(from)?);
    let (text, rest) = from.split_at_checked(length)?;
    *from = rest;
    String::from_utf8(text.to_vec()).ok()
}
