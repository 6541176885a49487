//! The items that records of the third format and dictionaries consist of: a head of one byte says what an item is and how long.
//! They can be told apart without knowing what they mean in their place, which nothing here decides.

/// The heads of items. Another meaning takes another head.
const TEXT_SHORT_MAX: u8 = 0x3f;
const WORD_NEAR: u8 = 0x40;
const WORD_FAR: u8 = 0x60;
const ENTRY_NEAR: u8 = 0x80;
const ENTRY_FAR: u8 = 0xa0;
const TEXT: u8 = 0xc0;
const UUID: u8 = 0xc1;
const MULTI_REGION_ID: u8 = 0xc2;
const KEY_ARN: u8 = 0xc3;
const MULTI_REGION_KEY_ARN: u8 = 0xc4;
const DIGEST: u8 = 0xc5;
const ACCOUNT: u8 = 0xc6;
const INTEGER: u8 = 0xc7;
const ABSENT: u8 = 0xc8;
const FALSE: u8 = 0xc9;
const TRUE: u8 = 0xca;
const LIST: u8 = 0xcb;
const OBJECT: u8 = 0xcc;
const LIST_SHORT: u8 = 0xd0;
const OBJECT_SHORT: u8 = 0xe0;

/// Numbers below this one take one byte, others two.
const NEAR_NUMBERS: u16 = 0x20;
/// Numbers that two bytes hold.
const FAR_NUMBERS: u16 = 0x2000;
/// The numbers of words and entries are below this one.
pub(crate) const NUMBERS: u16 = NEAR_NUMBERS + FAR_NUMBERS;
/// The bits of a head that belong to a number.
const NUMBER_BITS: u8 = 0x1f;
/// Lists and objects with fewer members have a head of their own.
const SHORT_MEMBERS: u64 = 0x10;
/// There are so many accounts.
const ACCOUNTS: u64 = 1_000_000_000_000;

/// One item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Item<'b> {
    /// A text, in UTF-8 unless it is damaged.
    Text(&'b [u8]),
    /// A text that is one of the words.
    Word(u16),
    /// What the segment's dictionary holds under this number.
    Entry(u16),
    /// A text that is a UUID in lower case.
    Uuid(&'b [u8; 16]),
    /// A text that is `mrk-` and these bytes in lower hexadecimal.
    MultiRegionId(&'b [u8; 16]),
    /// A text that is the ARN of a key of the record's Region and account, its id a UUID.
    KeyArn(&'b [u8; 16]),
    /// The same, its id that of a multi-Region key.
    MultiRegionKeyArn(&'b [u8; 16]),
    /// 32 bytes.
    Digest(&'b [u8; 32]),
    /// A text of twelve digits.
    Account(u64),
    /// A whole number.
    Integer(i64),
    /// Nothing, where something may stand.
    Absent,
    /// Yes or no.
    Bool(bool),
    /// So many items follow that belong to a list.
    List(u64),
    /// So many pairs of a text and an item follow that belong to an object.
    Object(u64),
}

impl Item<'_> {
    /// Whether a dictionary may hold it: it stands for itself, and nothing that follows belongs to it.
    pub(crate) fn may_be_entry(self) -> bool {
        match self {
            Self::Text(_)
            | Self::Uuid(_)
            | Self::MultiRegionId(_)
            | Self::KeyArn(_)
            | Self::MultiRegionKeyArn(_)
            | Self::Digest(_)
            | Self::Account(_) => true,
            Self::Word(_)
            | Self::Entry(_)
            | Self::Integer(_)
            | Self::Absent
            | Self::Bool(_)
            | Self::List(_)
            | Self::Object(_) => false,
        }
    }
}

/// Takes the next item off `input`; `None` when none is there, and then `input` is of no use any more.
pub(crate) fn take<'b>(input: &mut &'b [u8]) -> Option<Item<'b>> {
    let head = take_byte(input)?;
    Some(match head {
        0..=TEXT_SHORT_MAX => Item::Text(take_bytes(input, usize::from(head))?),
        WORD_NEAR..WORD_FAR => Item::Word(near(head)),
        WORD_FAR..ENTRY_NEAR => Item::Word(take_far(head, input)?),
        ENTRY_NEAR..ENTRY_FAR => Item::Entry(near(head)),
        ENTRY_FAR..TEXT => Item::Entry(take_far(head, input)?),
        TEXT => Item::Text(take_long(input)?),
        UUID => Item::Uuid(take_array(input)?),
        MULTI_REGION_ID => Item::MultiRegionId(take_array(input)?),
        KEY_ARN => Item::KeyArn(take_array(input)?),
        MULTI_REGION_KEY_ARN => Item::MultiRegionKeyArn(take_array(input)?),
        DIGEST => Item::Digest(take_array(input)?),
        ACCOUNT => Item::Account(take_account(input)?),
        INTEGER => Item::Integer(unfold(take_number(input)?)),
        ABSENT => Item::Absent,
        FALSE => Item::Bool(false),
        TRUE => Item::Bool(true),
        LIST => Item::List(take_number(input)?),
        OBJECT => Item::Object(take_number(input)?),
        LIST_SHORT..OBJECT_SHORT => Item::List(u64::from(head - LIST_SHORT)),
        OBJECT_SHORT..0xf0 => Item::Object(u64::from(head - OBJECT_SHORT)),
        _ => return None,
    })
}

/// Takes the next item off `input` with the bytes that it takes.
pub(crate) fn take_with_bytes<'b>(input: &mut &'b [u8]) -> Option<(Item<'b>, &'b [u8])> {
    let before = *input;
    let item = take(input)?;
    let bytes = before.get(..before.len().checked_sub(input.len())?)?;
    Some((item, bytes))
}

/// Takes `N` bytes off `input`.
pub(crate) fn take_array<'b, const N: usize>(input: &mut &'b [u8]) -> Option<&'b [u8; N]> {
    let (taken, rest) = input.split_first_chunk()?;
    *input = rest;
    Some(taken)
}

/// Appends `item` to `out`.
///
/// INVARIANT: numbers of words and entries are below [`NUMBERS`], those of accounts have twelve digits at most.
pub(crate) fn put(out: &mut Vec<u8>, item: Item<'_>) {
    match item {
        Item::Text(text) => put_text(out, text),
        Item::Word(number) => put_numbered(out, WORD_NEAR, WORD_FAR, number),
        Item::Entry(number) => put_numbered(out, ENTRY_NEAR, ENTRY_FAR, number),
        Item::Uuid(id) => put_bytes(out, UUID, id),
        Item::MultiRegionId(id) => put_bytes(out, MULTI_REGION_ID, id),
        Item::KeyArn(id) => put_bytes(out, KEY_ARN, id),
        Item::MultiRegionKeyArn(id) => put_bytes(out, MULTI_REGION_KEY_ARN, id),
        Item::Digest(digest) => put_bytes(out, DIGEST, digest),
        Item::Account(number) => {
            let [_, _, _, digits @ ..] = number.to_be_bytes();
            put_bytes(out, ACCOUNT, &digits);
        }
        Item::Integer(value) => {
            out.push(INTEGER);
            put_number(out, folded(value));
        }
        Item::Absent => out.push(ABSENT),
        Item::Bool(false) => out.push(FALSE),
        Item::Bool(true) => out.push(TRUE),
        Item::List(members) => put_members(out, LIST_SHORT, LIST, members),
        Item::Object(members) => put_members(out, OBJECT_SHORT, OBJECT, members),
    }
}

fn put_text(out: &mut Vec<u8>, text: &[u8]) {
    match u8::try_from(text.len()) {
        Ok(length) if length <= TEXT_SHORT_MAX => out.push(length),
        _ => {
            out.push(TEXT);
            put_number(out, u64::try_from(text.len()).unwrap_or(u64::MAX));
        }
    }
    out.extend_from_slice(text);
}

fn put_bytes(out: &mut Vec<u8>, head: u8, bytes: &[u8]) {
    out.push(head);
    out.extend_from_slice(bytes);
}

fn put_numbered(out: &mut Vec<u8>, near: u8, far: u8, number: u16) {
    match number.checked_sub(NEAR_NUMBERS) {
        None => {
            let [_, low] = number.to_be_bytes();
            out.push(near | low);
        }
        Some(number) => {
            let [high, low] = number.to_be_bytes();
            out.extend_from_slice(&[far | high & NUMBER_BITS, low]);
        }
    }
}

fn put_members(out: &mut Vec<u8>, short: u8, long: u8, members: u64) {
    match u8::try_from(members) {
        Ok(few) if members < SHORT_MEMBERS => out.push(short | few),
        _ => {
            out.push(long);
            put_number(out, members);
        }
    }
}

/// A number in groups of seven bits, the lowest first; all but the last have the high bit.
fn put_number(out: &mut Vec<u8>, number: u64) {
    let mut rest = number;
    while rest > 0x7f {
        out.push(low_bits(rest) | 0x80);
        rest >>= 7;
    }
    out.push(low_bits(rest));
}

fn low_bits(number: u64) -> u8 {
    u8::try_from(number & 0x7f).unwrap_or(0)
}

fn take_byte(input: &mut &[u8]) -> Option<u8> {
    let (byte, rest) = input.split_first()?;
    *input = rest;
    Some(*byte)
}

fn take_bytes<'b>(input: &mut &'b [u8], count: usize) -> Option<&'b [u8]> {
    let (taken, rest) = input.split_at_checked(count)?;
    *input = rest;
    Some(taken)
}

fn take_long<'b>(input: &mut &'b [u8]) -> Option<&'b [u8]> {
    let length = take_number(input)?;
    take_bytes(input, usize::try_from(length).ok()?)
}

fn take_account(input: &mut &[u8]) -> Option<u64> {
    let [a, b, c, d, e] = *take_array(input)?;
    let number = u64::from_be_bytes([0, 0, 0, a, b, c, d, e]);
    (number < ACCOUNTS).then_some(number)
}

fn near(head: u8) -> u16 {
    u16::from(head & NUMBER_BITS)
}

fn take_far(head: u8, input: &mut &[u8]) -> Option<u16> {
    let low = take_byte(input)?;
    Some(NEAR_NUMBERS + u16::from_be_bytes([head & NUMBER_BITS, low]))
}

fn take_number(input: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = take_byte(input)?;
        let bits = u64::from(byte & 0x7f);
        if bits << shift >> shift != bits {
            return None;
        }
        number |= bits << shift;
        if byte <= 0x7f {
            return Some(number);
        }
    }
    None
}

/// Small numbers of either sign become small ones: 0, -1, 1, -2, …
fn folded(value: i64) -> u64 {
    (value << 1 ^ value >> 63).cast_unsigned()
}

fn unfold(number: u64) -> i64 {
    (number >> 1).cast_signed() ^ -(number & 1).cast_signed()
}

#[cfg(test)]
mod tests;
