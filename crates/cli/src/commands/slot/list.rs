//! `strongroom slot list`: the slots as a table or as JSON.

use std::path::Path;

use serde::Serialize;
use strongroom_key_protocol::slot::SlotStatus;
use strongroom_key_protocol::status::SealKind;

use crate::config::secret_source::hardware::Stored;
use crate::operator::Server;
use crate::table::table;
use crate::{BoxError, output};

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    server: Server,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Row {
    name: String,
    kind: &'static str,
    /// Absent for hardware, which never counts as a recovery slot.
    tested: Option<bool>,
    /// Whether this node's key process has opened the slot since it started.
    opened: bool,
    node: Option<String>,
    details: String,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let data = arguments.server.data()?;
    let rows: Vec<_> = arguments
        .server
        .slots()?
        .into_iter()
        .map(|slot| Row::of(&data, slot))
        .collect();
    let text = if arguments.json {
        serde_json::to_string_pretty(&rows)? + "\n"
    } else {
        let cells: Vec<_> = rows.into_iter().map(Row::cells).collect();
        table(["NAME", "KIND", "TESTED", "OPENED HERE", "DETAILS"], &cells)
    };
    Ok(output::print(&text)?)
}

impl Row {
    fn of(data: &Path, slot: SlotStatus) -> Self {
        let info = slot.info;
        let details = match info.kind {
            SealKind::KeyFile | SealKind::Passphrase => String::new(),
            SealKind::Shares => format!("{} of {} shares", info.threshold, info.shares),
            SealKind::Tpm | SealKind::Pkcs11 => match Stored::of(&info) {
                Ok(Stored::Destroyable(key, inner)) if !key.exists(data) => {
                    format!("{inner}, destroyed or on another machine")
                }
                Ok(stored) => stored.to_string(),
                Err(error) => error.to_string(),
            },
        };
        Self {
            name: info.name,
            kind: info.kind.name(),
            tested: (!info.kind.is_hardware()).then_some(slot.is_tested),
            opened: slot.is_opened,
            node: Some(info.node).filter(|node| !node.is_empty()),
            details,
        }
    }

    fn cells(self) -> [String; 5] {
        let word = |flag| if flag { "yes" } else { "no" };
        let details = match self.node {
            Some(node) => format!("node {node}, {}", self.details),
            None => self.details,
        };
        [
            self.name,
            self.kind.to_owned(),
            self.tested.map_or("-", word).to_owned(),
            word(self.opened).to_owned(),
            details,
        ]
    }
}
