//! Checks each member before a store is created or joined, because request limits are set per member.

use strongroom_store::{SHARED_BYTES_MAX, SHARED_WRITES_MAX};

use crate::failure::{Failure, Failures, quote};
use crate::keys::Keys;
use crate::location::Member;
use crate::members::{Members, within};
use crate::messages::{Operation, Status, Txn};

/// The oldest recommended patch release of each minor version.
const RECOMMENDED: [[u32; 3]; 2] = [[3, 5, 36], [3, 6, 16]];

/// Returns warnings about members that are down or outdated.
pub(crate) async fn members(members: &Members, keys: &Keys) -> Result<Vec<String>, Failures> {
    let (mut down, mut versions) = (Failures::default(), Vec::new());
    for member in &members.addresses() {
        match check_member(members, member, keys).await {
            Ok(version) => versions.push(version),
            Err(failure) if failure.is_outage() => down.push(member, failure),
            Err(failure) => return Err(Failures::of(member, failure)),
        }
    }
    if versions.is_empty() {
        return Err(down);
    }
    versions.sort();
    versions.dedup();
    let outdated = versions.iter().filter(|version| is_outdated(version));
    let outdated = outdated.map(|version| {
        format!("etcd {version} is outdated; upgrade to 3.5.36, 3.6.16 or a later release")
    });
    let down = down.last().map(|_| {
        format!("{down}\n  continuing with the other members; you can start the rest afterwards")
    });
    Ok(outdated.chain(down).collect())
}

/// Returns the member's version.
async fn check_member(members: &Members, member: &Member, keys: &Keys) -> Result<String, Failure> {
    let channel = members.connect(member).await?.channel;
    let limit = members.call_timeout();
    within(limit, channel.call(&largest_transaction(keys))).await?;
    let status = within(limit, channel.call(&Status {})).await;
    let status = status.map_err(|failure| match failure {
        Failure::Denied => Failure::StatusDenied,
        other => other,
    })?;
    Ok(quote(&status.version))
}

/// The largest transaction that a node sends, with a guard that never holds.
fn largest_transaction(keys: &Keys) -> Txn {
    let writes = (0..SHARED_WRITES_MAX).map(|number| {
        let value = vec![0; SHARED_BYTES_MAX / SHARED_WRITES_MAX];
        Operation::write(keys.full(&number.to_be_bytes()), Some(value))
    });
    Txn::guarded(keys.absent(), i64::MAX, writes)
}

fn is_outdated(version: &str) -> bool {
    let numbers = version
        .split(['.', '-'])
        .map_while(|part| part.parse().ok());
    let numbers: Vec<u32> = numbers.collect();
    let [oldest, _] = RECOMMENDED;
    let same_minor = RECOMMENDED
        .iter()
        .find(|one| one.get(..2) == numbers.get(..2));
    numbers.as_slice() < same_minor.unwrap_or(&oldest).as_slice()
}

#[cfg(test)]
mod tests {
    use super::is_outdated;

    #[test]
    fn versions_are_compared_within_their_minor_version() {
        for version in ["3.4.40", "3.5.35", "3.6.0-rc.1", "3.6.15", ""] {
            assert!(is_outdated(version), "{version}");
        }
        for version in ["3.5.36", "3.5.100", "3.6.16", "3.7.0", "4.0.0"] {
            assert!(!is_outdated(version), "{version}");
        }
    }
}
