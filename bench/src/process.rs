//! What processes used, as the kernel tells in `/proc`. CPU times have its resolution of 10 ms: measure for two seconds at least.

use std::fs;

use serde::Serialize;

use crate::{Outcome, fault};

/// Of a second: `USER_HZ` is 100 wherever Linux has a stable interface.
const TICK_MICROS: u64 = 10_000;

/// CPU time and memory of some processes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Used {
    /// User and system time, in microseconds, of all threads that ever ran.
    pub cpu_micros: u64,
    /// What lies in memory, in KiB, code that processes share counted for each.
    pub resident_kib: u64,
    /// What lies in memory and in no file, in KiB.
    pub anonymous_kib: u64,
}

/// What all of `processes` used so far. Fails when one of them has ended.
pub fn used(processes: &[u32]) -> Outcome<Used> {
    let mut sum = Used::default();
    for id in processes {
        let one = used_by(&id.to_string())?;
        sum.cpu_micros += one.cpu_micros;
        sum.resident_kib += one.resident_kib;
        sum.anonymous_kib += one.anonymous_kib;
    }
    Ok(sum)
}

/// What this process used so far.
pub fn used_by_itself() -> Outcome<Used> {
    used_by("self")
}

fn used_by(process: &str) -> Outcome<Used> {
    let read = |name: &str| {
        let path = format!("/proc/{process}/{name}");
        fs::read_to_string(&path).map_err(fault(path))
    };
    let (stat, status) = (read("stat")?, read("status")?);
    let ticks = ticks(&stat).ok_or_else(|| format!("/proc/{process}/stat: {stat}"))?;
    Ok(Used {
        cpu_micros: ticks * TICK_MICROS,
        resident_kib: kib(&status, "VmRSS:"),
        anonymous_kib: kib(&status, "RssAnon:") + kib(&status, "RssShmem:"),
    })
}

/// utime and stime, proc_pid_stat(5) fields 14 and 15. The second field, a name, may hold anything.
fn ticks(stat: &str) -> Option<u64> {
    let (_, rest) = stat.rsplit_once(") ")?;
    let mut fields = rest.split(' ').skip(11);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;
    Some(user + system)
}

fn kib(status: &str, name: &str) -> u64 {
    let line = status.lines().find_map(|line| line.strip_prefix(name));
    let number = line.and_then(|line| line.split_whitespace().next()?.parse().ok());
    number.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{kib, ticks, used, used_by_itself};

    #[test]
    fn fields_are_counted_from_behind_the_name() {
        let stat = "7 (a) b) S 1 7 7 0 -1 4194304 500 0 0 0 12 30 0 0 20 0 4 0 100 1 2";
        assert_eq!(ticks(stat), Some(42));
        assert_eq!(ticks("7 (a"), None);
    }

    #[test]
    fn sizes_are_read() {
        assert_eq!(kib("VmRSS:\t  1234 kB\nRssAnon: 7 kB\n", "VmRSS:"), 1234);
        assert_eq!(kib("", "VmRSS:"), 0);
    }

    #[test]
    fn a_process_finds_itself_and_not_what_has_ended() {
        assert!(used_by_itself().is_ok_and(|used| used.resident_kib > 0));
        assert!(used(&[u32::MAX]).is_err());
    }
}
