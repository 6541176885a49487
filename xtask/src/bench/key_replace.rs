//! `strongroom key replace`: its rate beside that of writing the same data, its memory, and the
//! cost of buckets that never used the key.

use super::finding::{Finding, findings};
use super::lab::Lab;
use crate::Outcome;
use crate::run::output;

/// Moves as many objects as `--keys` specifies, and a tenth as many secrets.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let (folder, plan) = (lab.folder().join("key-replace"), lab.plan());
    let mut command = lab.script("restore/replacement_benchmark.py", &folder)?;
    command.arg("--load").arg(lab.program("strongroom-load"));
    command.args([
        format!("--objects={}", plan.keys),
        format!("--secrets={}", plan.keys.div_ceil(10)),
        format!("--rounds={}", plan.rounds),
    ]);
    findings(&output(&mut command)?)
}
