//! `strongroom audit`, as far as the API serves it.

pub mod list;
pub(crate) mod row;
pub mod source;
mod synonyms;
