//! The roster: a file that lists the HSMs, for a sealed server that cannot read its records.
//!
//! It is not authenticated, and only selects the processes to start early. An HSM opens a cluster
//! only if the stored record allows it.

use strongroom_core::storage::records::Stored;

use super::lifecycle::is_live;
use crate::quotas::HSMS_MAX;
use crate::records::HsmClusterRecord;

/// The file's name in the data folder.
pub const FILE: &str = "hsm.roster";
/// The size limit of the file. Each line has 36 bytes.
pub const BYTES_MAX: u64 = 1 << 20;
const HEADER: &str = "strongroom-hsms 1\n";

/// Lists the HSMs that should run. The text is empty if there are none.
pub(super) fn encode(clusters: &[Stored<HsmClusterRecord>]) -> String {
    let lines = clusters.iter().flat_map(|Stored { record, .. }| {
        let live = record.hsms.iter().filter(|hsm| is_live(hsm));
        live.map(move |hsm| format!("{} {}\n", record.id, hsm.id))
    });
    match lines.collect::<String>() {
        lines if lines.is_empty() => lines,
        lines => format!("{HEADER}{lines}"),
    }
}

/// Returns pairs of cluster id and HSM id that are safe to use as file names.
pub(super) fn decode(text: &str) -> Vec<(&str, &str)> {
    let lines = text.strip_prefix(HEADER).unwrap_or_default().lines();
    lines
        .filter_map(|line| line.split_once(' '))
        .filter(|(cluster, hsm)| is_id(cluster, "cluster-") && is_id(hsm, "hsm-"))
        .take(HSMS_MAX)
        .collect()
}

fn is_id(text: &str, prefix: &str) -> bool {
    let rest = text.strip_prefix(prefix);
    rest.is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

#[cfg(test)]
mod tests;
