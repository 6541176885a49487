//! Tests of this crate through its public API.

#[cfg(test)]
mod presigned;
#[cfg(test)]
mod signing_mutations;
