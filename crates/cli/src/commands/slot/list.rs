//! `strongroom slot list`: the slots as a table or as JSON.

use std::path::Path;

use serde::Serialize;
use strongroom_admin::custodians::ListedCustodian;
use strongroom_admin::socket::request;
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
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
    /// Unknown while the server is sealed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    custodians: Vec<Custodian>,
}

#[derive(Serialize)]
struct Custodian {
    share: u8,
    recipient: String,
    /// The time of the last acknowledgment.
    acknowledged: Option<String>,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let data = arguments.server.data()?;
    let custodians = arguments.server.ask(request::ListSlots {})?.custodians;
    let rows: Vec<_> = arguments
        .server
        .slots()?
        .into_iter()
        .map(|slot| Row::of(&data, slot, &custodians))
        .collect();
    let text = if arguments.json {
        serde_json::to_string_pretty(&rows)? + "\n"
    } else {
        let holders: Vec<_> = rows.iter().flat_map(Row::custodian_cells).collect();
        let cells: Vec<_> = rows.into_iter().map(Row::cells).collect();
        let mut text = table(["NAME", "KIND", "TESTED", "OPENED HERE", "DETAILS"], &cells);
        if !holders.is_empty() {
            text.push('\n');
            text += &table(["SLOT", "SHARE", "ACKNOWLEDGED", "CUSTODIAN"], &holders);
        }
        text
    };
    Ok(output::print(&text)?)
}

impl Row {
    fn of(data: &Path, slot: SlotStatus, custodians: &[ListedCustodian]) -> Self {
        let info = slot.info;
        let own = custodians.iter().filter(|it| it.slot == info.name);
        let custodians = Vec::from_iter(own.map(|it| Custodian {
            share: it.share,
            recipient: it.recipient.clone(),
            acknowledged: it.acknowledged.map(|time| iso8601(UnixMillis(time))),
        }));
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
            custodians,
        }
    }

    fn custodian_cells(&self) -> impl Iterator<Item = [String; 4]> {
        self.custodians.iter().map(|custodian| {
            [
                self.name.clone(),
                custodian.share.to_string(),
                custodian.acknowledged.as_deref().unwrap_or("no").to_owned(),
                custodian.recipient.clone(),
            ]
        })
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
