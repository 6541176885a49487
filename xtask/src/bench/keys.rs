//! How the cost of using a key grows with how many there are, with grants and with policies.

use std::fs;
use std::path::PathBuf;
use std::rc::Rc;

use super::finding::{Finding, Goal, quoted};
use super::lab::{Lab, Subject, Variant};
use super::load::{CPU, Load};
use super::symmetric::of_base;
use super::tenants;
use crate::Outcome;
use crate::server::empty;

const CONNECTIONS: u64 = 16;
const GRANTS: u64 = 10_000;
/// Policies are kept with spaces and lines between, which takes half as much again: that form is to be just below AWS's 32 KiB.
const POLICY_BYTES: usize = 20_000;
/// Of `strongroom dev`, the account of the key `test`.
pub(super) const ROOT: &str = "arn:aws:iam::000000000000:root";

/// How Encrypt's CPU grows.
pub(crate) fn growth(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let mut findings = vec![one_among_many(lab)?];
    findings.extend(tenants::measure(lab)?);
    let server = Rc::new(lab.start("growth", &[])?);
    let plain = one_key(lab, &server, "plain")?;
    let granted = one_key(lab, &server, "granted")?;
    let body = format!(
        "{{\"KeyId\":\"${{key}}\",\"GranteePrincipal\":\"{ROOT}\",\"Operations\":[\"Encrypt\"],\"Name\":\"load-${{number}}\"}}"
    );
    call(lab, &server, &granted, "CreateGrant", &body, GRANTS)?;
    let ruled = one_key(lab, &server, "ruled")?;
    let body = format!(
        "{{\"KeyId\":\"${{key}}\",\"PolicyName\":\"default\",\"Policy\":{}}}",
        quoted(&long_policy())
    );
    call(lab, &server, &ruled, "PutKeyPolicy", &body, 1)?;
    let variants = [("plain", &plain), ("granted", &granted), ("ruled", &ruled)];
    let variants = variants.map(|(name, keys)| {
        let load = Load::new("Encrypt", CONNECTIONS).with("--keys-file", keys.display());
        Variant::new(name, &server, load)
    });
    let series = lab.in_turns(&variants)?;
    let [plain, granted, ruled] = series.as_slice() else {
        return Err("nothing was run".to_owned());
    };
    let what = format!("Encrypt's CPU with {GRANTS} grants on the key, of none");
    findings.push(of_base(what, granted, plain, CPU, Goal::AtMost(1.05))?);
    let what = "Encrypt's CPU with a policy of 32 KiB, of the default one".to_owned();
    findings.push(of_base(what, ruled, plain, CPU, Goal::AtMost(1.2))?);
    Ok(findings)
}

/// Compares Encrypt with one key of a large store to Encrypt with the only key of another server.
fn one_among_many(lab: &mut Lab) -> Outcome<Finding> {
    let (name, keys_file) = many(lab)?;
    let server = Rc::new(lab.resume(&name, "127.0.0.1:0")?);
    lab.wait_for_survey(&name)?;
    let only = Load::new("Encrypt", CONNECTIONS);
    let one = only.clone().with("--keys-file", keys_file.display());
    let variants = [
        Variant::new("only key", &lab.server()?, only),
        Variant::new("one key", &server, one),
    ];
    let keys = lab.plan().keys;
    let what = format!("Encrypt's CPU with one of {keys} keys, of the only one");
    match lab.in_turns(&variants)?.as_slice() {
        [only, one] => of_base(what, one, only, CPU, Goal::AtMost(1.05)),
        _ => Err("nothing was run".to_owned()),
    }
}

/// The name of a folder with the data of a server that has as many keys as the plan says, and the file of their ids. It is kept
/// from run to run: making a million keys takes a quarter of an hour.
fn many(lab: &Lab) -> Outcome<(String, PathBuf)> {
    let count = lab.plan().keys;
    let name = format!("keys-{count}");
    let folder = lab.folder().join(&name);
    let keys_file = folder.join("ids");
    if keys_file.exists() {
        return Ok((name, keys_file));
    }
    let made = folder.join("ids.new");
    let server = lab.start(&name, &[])?;
    let load = Load::new("Encrypt", CONNECTIONS)
        .with("--keys", count)
        .with("--keys-file", made.display());
    let mut command = load.command(&lab.program("strongroom-load"), &server);
    crate::run::run(command.arg("--only-keys"))?;
    server.stop()?;
    fs::rename(&made, &keys_file).map_err(|error| format!("{}: {error}", made.display()))?;
    Ok((name, keys_file))
}

/// A file with the id of a key of its own.
fn one_key(lab: &Lab, server: &Subject, name: &str) -> Outcome<PathBuf> {
    let folder = lab.folder().join("growth-keys").join(name);
    empty(&folder)?;
    let path = folder.join("ids");
    let load = Load::new("Encrypt", 1).with("--keys-file", path.display());
    let mut command = load.command(&lab.program("strongroom-load"), server);
    crate::run::run(command.arg("--only-keys"))?;
    Ok(path)
}

/// Makes `count` calls for the key in `keys`.
fn call(
    lab: &Lab,
    server: &Subject,
    keys: &std::path::Path,
    operation: &str,
    body: &str,
    count: u64,
) -> Outcome<()> {
    let path = keys.with_file_name("body");
    fs::write(&path, body).map_err(|error| format!("{}: {error}", path.display()))?;
    Load::new(operation, 1)
        .with("--keys-file", keys.display())
        .with("--body", format!("@{}", path.display()))
        .with("--expect", "")
        .with("--calls", count)
        .prepare(&lab.program("strongroom-load"), server)
}

/// A policy as long as AWS takes, each of whose statements must be looked at for an Encrypt and decides nothing.
fn long_policy() -> String {
    let mut policy = format!(
        "{{\"Version\":\"2012-10-17\",\"Statement\":[{{\"Effect\":\"Allow\",\"Principal\":{{\"AWS\":\"{ROOT}\"}},\"Action\":\"kms:*\",\"Resource\":\"*\"}}"
    );
    let mut number = 0;
    loop {
        let statement = format!(
            ",{{\"Sid\":\"s{number}\",\"Effect\":\"Deny\",\"Principal\":\"*\",\"Action\":[\"kms:Encrypt\",\"kms:Decrypt\"],\"Resource\":\"*\",\"Condition\":{{\"StringEquals\":{{\"kms:EncryptionContext:tenant\":\"forbidden-{number}\"}}}}}}"
        );
        if policy.len() + statement.len() + 2 > POLICY_BYTES {
            policy.push_str("]}");
            return policy;
        }
        policy.push_str(&statement);
        number += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::{POLICY_BYTES, long_policy};

    #[test]
    fn the_policy_is_long_and_closed() {
        let policy = long_policy();
        assert!(policy.len() <= POLICY_BYTES && policy.len() > POLICY_BYTES - 300);
        assert_eq!(policy.matches('{').count(), policy.matches('}').count());
        assert!(policy.matches("Deny").count() > 90);
    }
}
