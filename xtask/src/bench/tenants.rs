//! Compares the CPU time of a call that uses many keys in turn with that of a server with one key.

use std::path::PathBuf;
use std::rc::Rc;

use super::finding::{Finding, Goal, quoted, shown};
use super::keys::ROOT;
use super::lab::{Lab, Subject, Variant};
use super::load::{CPU, Load, Run};
use crate::Outcome;

const CONNECTIONS: u64 = 16;
/// The most keys that are used in turn.
const KEYS_MAX: u64 = 65_536;
/// The least duration of a comparison. It includes the periodic storing of last uses and metrics.
const COMPARISON_SECONDS: u64 = 60;
const GOAL: Goal = Goal::AtMost(1.1);

/// A server, and the file with the IDs of its keys.
struct Keys {
    server: Rc<Subject>,
    ids: PathBuf,
    count: u64,
}

/// Measures Encrypt and Decrypt with default key policies, and Encrypt with a policy on each key.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let count = lab.plan().keys.min(KEYS_MAX);
    let with_policy = format!(r#"{{"Policy":{}}}"#, quoted(&tenant_policy("another")));
    let mut findings = Vec::new();
    for (policies, create, operations) in [
        ("default", "{}", &["Encrypt", "Decrypt"][..]),
        ("their own", &with_policy, &["Encrypt"]),
    ] {
        let one = Keys::create(lab, "one-tenant", 1, create)?;
        let many = Keys::create(lab, "tenants", count, create)?;
        for operation in operations {
            let what = format!("{operation}'s CPU across {count} keys / one, {policies} policies");
            // Both loads have equally many requests, so their generators share the caches alike.
            let variants = [("one", &one), ("many", &many)].map(|(name, keys)| {
                let load = keys.load(operation).with("--prepared", count);
                Variant::new(name, &keys.server, load)
            });
            findings.push(compare(lab, what, &variants)?);
        }
    }
    Ok(findings)
}

impl Keys {
    /// Starts a server with `count` keys, each created with the request `create` and already used.
    fn create(lab: &Lab, name: &str, count: u64, create: &str) -> Outcome<Self> {
        let program = lab.program("strongroom-load");
        let server = lab.start(name, &[])?;
        let ids = lab.folder().join(name).join("ids");
        Load::new("Encrypt", CONNECTIONS)
            .with("--keys-file", ids.display())
            .with("--keys", count)
            .with("--create", create)
            .with("--body", r#"{"KeyId":"${key}","Plaintext":"${text}"}"#)
            .with("--expect", "CiphertextBlob")
            .with("--calls", count)
            .prepare(&program, &server)?;
        // Stopping stores the first use of every key, which happens once and is not measured.
        server.stop()?;
        let server = Rc::new(lab.resume(name, "127.0.0.1:0")?);
        lab.wait_for_survey(name)?;
        let keys = Self { server, ids, count };
        let each_once = keys.load("Encrypt").with("--calls", count);
        each_once.prepare(&program, &keys.server)?;
        Ok(keys)
    }

    fn load(&self, operation: &str) -> Load {
        Load::new(operation, CONNECTIONS)
            .with("--keys-file", self.ids.display())
            .with("--keys", self.count)
    }
}

/// Compares means, because a median would hide the rounds in which usage is stored.
fn compare(lab: &mut Lab, what: String, [one, many]: &[Variant; 2]) -> Outcome<Finding> {
    let plan = *lab.plan();
    let rounds = COMPARISON_SECONDS.div_ceil(2 * plan.seconds);
    let (mut of_one, mut of_many) = (Vec::new(), Vec::new());
    for round in 0..rounds.max(plan.rounds) {
        of_one.push(lab.run(one, round)?);
        of_many.push(lab.run(many, round)?);
    }
    let (one, many) = (mean_cpu(&of_one)?, mean_cpu(&of_many)?);
    let basis = format!("{} of {}", shown(many), shown(one));
    Ok(Finding::new(what, many / one, GOAL, basis))
}

/// Returns the CPU time of all `runs`, divided by their requests.
fn mean_cpu(runs: &[Run]) -> Outcome<f64> {
    let (mut time, mut requests) = (0.0, 0.0);
    for run in runs {
        let good = run.number("good")?;
        time += run.number(CPU)? * good;
        requests += good;
    }
    Ok(time / requests)
}

/// Returns a key policy that is evaluated for every call.
pub(super) fn tenant_policy(denied: &str) -> String {
    let allow = format!(
        r#"{{"Effect":"Allow","Principal":{{"AWS":"{ROOT}"}},"Action":"kms:*","Resource":"*"}}"#
    );
    let deny = concat!(
        r#"{"Effect":"Deny","Principal":"*","Action":["kms:Encrypt","kms:Decrypt"],"Resource":"*","#,
        r#""Condition":{"StringEquals":{"kms:EncryptionContext:tenant":"DENIED"}}}"#,
    ).replace("DENIED", denied);
    format!(r#"{{"Version":"2012-10-17","Statement":[{allow},{deny}]}}"#)
}

#[cfg(test)]
mod tests {
    use super::{CPU, Run, mean_cpu};

    #[test]
    fn the_mean_counts_every_request_once() {
        let run = |good, cpu| Run::new(&format!(r#"{{"good":{good},"{CPU}":{cpu}}}"#));
        assert_eq!(mean_cpu(&[run(300, 10), run(100, 50)]), Ok(20.0));
    }
}
