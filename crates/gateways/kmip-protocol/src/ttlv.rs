//! The Tag-Type-Length-Value encoding (§9.1).

mod reader;
mod writer;

pub use reader::{DEPTH_MAX, FromItem, Item, Structure};
pub use strongroom_aws::kmip::Scalar;
pub use writer::Writer;

/// The size of an item's tag, type and length.
pub const HEADER_BYTES: usize = 8;
/// Values are padded to a multiple of this size.
const ALIGNMENT: usize = 8;

const STRUCTURE: u8 = 1;
const INTEGER: u8 = 2;
const LONG_INTEGER: u8 = 3;
const BIG_INTEGER: u8 = 4;
const ENUMERATION: u8 = 5;
const BOOLEAN: u8 = 6;
const TEXT_STRING: u8 = 7;
const BYTE_STRING: u8 = 8;
const DATE_TIME: u8 = 9;
const INTERVAL: u8 = 10;
