//! `strongroom-token` with SoftHSM, behind a module that injects faults.

#![allow(clippy::unwrap_used, clippy::panic, reason = "test helpers")]

mod faults;
mod harness;
mod kms_keys;
mod pins;
mod sealing;
