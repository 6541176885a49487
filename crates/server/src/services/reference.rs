//! The page `docs/reference/api.md`, written from the table of operations: what is served, to whom, and
//! where it differs from AWS.

use std::fmt::Write;

use super::{operations, services};
use crate::operation::{AuditClass, Op, ResourceKind, Service};

const HEAD: &str = "\
# The API

Every operation that Strongroom knows, the permissions it needs, and where it differs from AWS. Requests, replies, limits
and errors are otherwise those of AWS.

*Audited as* is `change`, `use` (cryptography) or `read`. The record of a change is stored together with the change;
all others are written before the reply leaves.

This page is generated from the table of operations. Do not edit it:
`cargo run -p strongroom-server --example api_reference > docs/reference/api.md`
";

/// The page, in Markdown.
pub fn page() -> String {
    let mut page = HEAD.to_owned();
    for service in services() {
        // Writing to a String cannot fail.
        let _ = write_service(&mut page, service);
    }
    page
}

fn write_service(page: &mut String, service: &Service) -> std::fmt::Result {
    let mut rows: Vec<&Op> = operations().filter(|op| op.service == service).collect();
    rows.sort_by_key(|op| op.name);
    let served = rows.iter().filter(|op| is_served(op)).count();
    let all = rows.len();
    writeln!(page, "\n## {} ({served} of {all} served)\n", service.title)?;
    writeln!(
        page,
        "| operation | state | permissions | for | audited as | differences from AWS |"
    )?;
    writeln!(page, "|---|---|---|---|---|---|")?;
    for op in rows {
        let state = if is_served(op) { "served" } else { "refused" };
        writeln!(
            page,
            "| {} | {state} | {} | {} | {} | {} |",
            op.name,
            op.actions.join(", "),
            resource(op.resource),
            class(op.audit),
            differences(op)
        )?;
    }
    Ok(())
}

/// Custom key stores are what this server is itself: there is nothing behind them.
fn is_served(op: &Op) -> bool {
    !op.name.contains("CustomKeyStore")
}

fn differences(op: &Op) -> &'static str {
    if !is_served(op) {
        return "Answers UnsupportedOperationException: Strongroom keeps all keys itself.";
    }
    let found = op
        .service
        .differences
        .iter()
        .find(|(name, _)| *name == op.name);
    found.map_or("", |(_, text)| text)
}

fn resource(kind: ResourceKind) -> &'static str {
    match kind {
        ResourceKind::Nothing => "",
        ResourceKind::Account => "the account",
        ResourceKind::Key => "the key, of any account",
        ResourceKind::OwnKey => "the key",
        ResourceKind::Entity => "the user, group, role or policy",
        ResourceKind::Named(description) => description,
        ResourceKind::Trail => "the trail",
        ResourceKind::Bucket => "the bucket, of any account",
        ResourceKind::KeyAndAccount => "the key; the account",
        ResourceKind::CiphertextKey => "the key of the ciphertext",
        ResourceKind::TwoKeys => "both keys, of any account",
        ResourceKind::TwoOwnKeys => "both keys",
        ResourceKind::AliasAndKeys => "the alias and its keys",
        ResourceKind::Grant => "the grant",
        ResourceKind::RoleForToken => "the role, for a token",
        ResourceKind::Role => "the role, of any account",
    }
}

fn class(audit: AuditClass) -> &'static str {
    match audit {
        AuditClass::Read | AuditClass::Issue => "read",
        AuditClass::Cryptographic => "use",
        AuditClass::Mutation => "change",
    }
}

#[cfg(test)]
mod tests;
