//! The commands that only call the APIs. The server's program includes them all. This crate depends
//! on no part of the server.

#![expect(missing_docs, reason = "public only to this workspace")]

pub mod commands;
pub mod confirmation;
pub mod customer;
pub mod documents;
pub mod envelope;
pub mod export;
pub mod files;
pub mod help;
pub mod json;
mod login;
pub mod name_lookups;
pub mod package;
pub mod platform;
pub mod program;
pub mod progress;
mod secrets;
pub mod settings_file;
pub mod shell;
pub mod table;
mod vault;

use strongroom_cli_common::{Failed, input, output, terminal};
use strongroom_client::{Proxy, set_proxy};

/// Applies `HTTPS_PROXY` and `NO_PROXY` to the connections of this process.
pub fn apply_proxy_variables() {
    set_proxy(Proxy::from_variables(|name| {
        std::env::var_os(name).map(|value| value.to_string_lossy().into_owned())
    }));
}
