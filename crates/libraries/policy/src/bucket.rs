//! Rules for S3 bucket policies: which new policies are valid, and which policies are public.

mod names;
mod public;
mod validation;

pub use public::is_public;
pub use validation::{InvalidStatement, validate};

#[cfg(test)]
mod tests;
