//! No code: this crate's manifest selects the same features of dependencies for `cargo run`, for
//! `cargo test --workspace` and for the tests of one service, so that they share one build.
