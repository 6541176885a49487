//! Ends a recovery or a drill with what it has not brought back.

use std::io;

use serde_json::json;

use crate::findings::Findings;
use crate::operator::Server;

/// Lists the data that a recovery does not restore, each with its way back.
pub(super) fn list_omissions(out: &mut Findings, server: &Server) -> io::Result<()> {
    let omissions = [
        (
            "S3 objects",
            "if you have a gateway and lost its store, restore a remote store with its own tools, \
             and a folder from the backup target",
            server.command("restore --objects DIR"),
        ),
        (
            "audit events that had not reached the backup target or a trail",
            "read them in the former data folder, if it survives",
            "strongroom audit list --data DIR".to_owned(),
        ),
        (
            "keys in a token or behind an XKS proxy",
            "restore them with the vendor's tools, and connect their key store",
            "aws kms connect-custom-key-store --custom-key-store-id ID".to_owned(),
        ),
    ];
    let listed = omissions
        .iter()
        .map(|(data, remedy, command)| json!({"data": data, "remedy": remedy, "command": command}));
    out.set("not_restored", Vec::from_iter(listed));
    if out.is_json() {
        return Ok(());
    }
    omissions.iter().try_for_each(|(data, remedy, command)| {
        out.add("omitted", format_args!("{data}: {remedy}: `{command}`"))
    })
}

/// Gives the JSON the reasons why keys may be missing.
pub(super) fn set_doubts(out: &mut Findings, doubts: &[String]) {
    out.set("may_lack_keys", !doubts.is_empty());
    out.set("doubts", doubts);
}

/// Ends a completed recovery. Prints `success`, but gives any `doubts` the last word.
pub(super) fn conclude(out: &mut Findings, doubts: &[String], success: &str) -> io::Result<()> {
    set_doubts(out, doubts);
    let doubts = String::from_iter(doubts.iter().map(|doubt| format!("\n  {doubt}")));
    out.pass(&match doubts.is_empty() {
        true => success.to_owned(),
        false => format!("{success}\nHowever, keys may be missing:{doubts}"),
    })
}
