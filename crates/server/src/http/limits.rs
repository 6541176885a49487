//! The page `docs/reference/limits.md`, written from the constants that count: what clients may send and have at most, and what they
//! are told beyond it.

use std::fmt::Write;

use strongroom_aws::{json, query};
use strongroom_core::operation::{Limit, Most};

use super::bodies::BODY_ROOM_BYTES;
use super::places::{CONNECTIONS_MAX, PKI_CONNECTIONS_MAX, SERVICE_CONNECTIONS_MAX};
use super::{
    BODY_BYTES_MAX, HANDSHAKE_TIME_MAX, HEADER_BYTES_MAX, HEADERS_MAX, IDLE_TIME_MAX,
    RECEIVE_TIME_MAX, STREAMS_PER_CONNECTION_MAX,
};
use crate::services::services;

const HEAD: &str = "\
# Limits

How much a client may send, and a caller may have. The lengths and ranges of single members of a request are those of
AWS. Limits that you can change are on the page [Quotas](quotas.md).

This page is generated from the constants of the server. Do not edit it:
`cargo run -p strongroom-server --example limits_reference > docs/reference/limits.md`
";

/// What is the same for all services.
const REQUESTS: &[Limit] = &[
    Limit(
        "connections",
        Most::Count(&CONNECTIONS_MAX),
        "the server closes the connection",
    ),
    Limit(
        "connections of a service to its own socket",
        Most::Count(&SERVICE_CONNECTIONS_MAX),
        "the server closes the connection",
    ),
    Limit(
        "connections to the CRL listener, and to the ACME listener",
        Most::Count(&PKI_CONNECTIONS_MAX),
        "the server closes the connection",
    ),
    Limit(
        "requests at the same time on an HTTP/2 connection",
        Most::Count(&STREAMS_PER_CONNECTION_MAX),
        "the client waits",
    ),
    Limit(
        "time for a TLS handshake",
        Most::Time(HANDSHAKE_TIME_MAX),
        "the server closes the connection",
    ),
    Limit(
        "time without a request; at most twice as long",
        Most::Time(IDLE_TIME_MAX),
        "the server closes the connection",
    ),
    Limit(
        "time to send the headers of a request",
        Most::Time(RECEIVE_TIME_MAX),
        "the server closes the connection",
    ),
    Limit(
        "time to send the body of a request",
        Most::Time(RECEIVE_TIME_MAX),
        "RequestTimeoutException",
    ),
    Limit(
        "headers of a request",
        Most::Count(&HEADERS_MAX),
        "RequestHeaderSectionTooLargeException",
    ),
    Limit(
        "length of all headers of a request",
        Most::Bytes(HEADER_BYTES_MAX),
        "RequestHeaderSectionTooLargeException",
    ),
    Limit(
        "length of a body",
        Most::Bytes(BODY_BYTES_MAX),
        "RequestEntityTooLargeException",
    ),
    Limit(
        "length of the bodies of all requests under way",
        Most::Bytes(BODY_ROOM_BYTES),
        "long bodies wait; RequestTimeoutException for the slowest",
    ),
    Limit(
        "objects and lists in each other, in JSON and CBOR",
        Most::Count(&json::DEPTH_MAX),
        "SerializationException",
    ),
    Limit(
        "values of a body, in JSON and CBOR",
        Most::Count(&json::VALUES_MAX),
        "SerializationException",
    ),
    Limit(
        "parameters of a form",
        Most::Count(&query::PARAMETERS_MAX),
        "MalformedInput",
    ),
    Limit(
        "numbers left out between two items of a list in a form",
        Most::Count(&query::SKIPPED_MAX),
        "MalformedInput",
    ),
];

/// The page, in Markdown.
pub fn page() -> String {
    let mut page = HEAD.to_owned();
    // Writing to a String cannot fail.
    let _ = write_table(&mut page, "Requests", REQUESTS);
    for service in services() {
        let _ = write_table(&mut page, service.title, service.limits);
    }
    page
}

fn write_table(page: &mut String, title: &str, limits: &[Limit]) -> std::fmt::Result {
    writeln!(page, "\n## {title}\n")?;
    writeln!(page, "| what | at most | beyond it |")?;
    writeln!(page, "|---|---|---|")?;
    for Limit(what, most, answer) in limits {
        writeln!(page, "| {what} | {} | {answer} |", shown(most))?;
    }
    Ok(())
}

fn shown(most: &Most) -> String {
    match most {
        Most::Count(count) => in_thousands(&count.to_string()),
        Most::Bytes(bytes) if bytes.is_multiple_of(1 << 20) => format!("{} MiB", bytes >> 20),
        Most::Bytes(bytes) => format!("{} KiB", bytes >> 10),
        Most::Time(time) => format!("{} s", time.as_secs()),
    }
}

fn in_thousands(digits: &str) -> String {
    let mut shown = String::new();
    for (place, digit) in digits.chars().enumerate() {
        let left = digits.len().saturating_sub(place);
        if place > 0 && left.is_multiple_of(3) {
            shown.push(',');
        }
        shown.push(digit);
    }
    shown
}

#[cfg(test)]
mod tests;
