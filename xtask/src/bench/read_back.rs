//! The cost for calls of a server that reads its backup target back.

use std::rc::Rc;

use super::deployment::Deployment;
use super::finding::{Finding, Goal};
use super::lab::{Lab, Variant};
use super::load::{Load, RATE};
use super::symmetric::of_base;
use crate::Outcome;
use crate::run::output;

const CONNECTIONS: u64 = 16;
const CHECKED: &str = "\"checked\": \"";
const SETTINGS: &str = "[backup]\nfolder = \"backups\"\njournal = \"required\"\n";

/// Each start begins a read-back. Encrypts during it, and again after it.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let (site, first) = Deployment::init(lab, "read-back", None, SETTINGS)?;
    let key = site.fill(lab, &first, lab.plan().keys)?;
    drop(first);
    let load = Load::new("Encrypt", CONNECTIONS).with("--key", key);
    let (mut during, mut after) = (Vec::new(), Vec::new());
    for round in 0..lab.plan().rounds {
        let addresses = site.configure("a")?;
        let server = Rc::new(site.wait_until_ready(site.spawn("a")?, &addresses)?);
        site.wait_for_status("a", "\"name\": \"journal-")?;
        // A start also reads the store once, and warms its caches. Neither belongs to the read-back.
        site.wait_for_status("a", "\"surveyed\": true")?;
        lab.run(&Variant::new("warm-up", &server, load.clone()), round)?;
        during.push(lab.run(&Variant::new("during", &server, load.clone()), round)?);
        if output(&mut site.command("a", &["status", "--json"]))?.contains(CHECKED) {
            return Err("the read-back ended too soon; pass more --keys or fewer --seconds".into());
        }
        site.wait_for_status("a", CHECKED)?;
        after.push(lab.run(&Variant::new("after", &server, load.clone()), round)?);
    }
    let what = "Encrypt's rate during the read-back, of that without".to_owned();
    Ok(vec![of_base(
        what,
        &during,
        &after,
        RATE,
        Goal::AtLeast(0.95),
    )?])
}
