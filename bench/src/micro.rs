//! The parts of the hot path on fixed inputs, each called a number of times, so that what one call costs can be counted in
//! instructions. Measures nothing itself: `cargo xtask bench micro` runs it under callgrind.

mod codec;
mod decision;
mod latency;
mod signature;

pub(crate) use codec::record as encrypt_record;

use crate::Outcome;

/// A part of the hot path.
pub struct Case {
    /// What it is called in the budget.
    pub name: &'static str,
    /// Makes its input, then does it this many times. The input costs the same however many there are.
    pub repeat: fn(u64) -> Outcome<()>,
}

/// Every case.
pub const CASES: &[Case] = &[
    Case {
        name: "sigv4-verify",
        repeat: signature::verify,
    },
    Case {
        name: "policy-default",
        repeat: decision::default_policy,
    },
    Case {
        name: "policy-conditions",
        repeat: decision::conditions,
    },
    Case {
        name: "json-decode-encrypt",
        repeat: codec::decode_encrypt,
    },
    Case {
        name: "json-encode-encrypt",
        repeat: codec::encode_encrypt,
    },
    Case {
        name: "frame-encode-encrypt",
        repeat: codec::encode_frame,
    },
    Case {
        name: "frame-decode-encrypt",
        repeat: codec::decode_frame,
    },
    Case {
        name: "audit-record-encode",
        repeat: codec::encode_record,
    },
    Case {
        name: "audit-chain-append",
        repeat: codec::append_record,
    },
    Case {
        name: "audit-summarize",
        repeat: codec::summarize_record,
    },
    Case {
        name: "latency-record",
        repeat: latency::record,
    },
    Case {
        name: "canary",
        repeat: canary,
    },
];

/// Work whose cost nobody can save: were it not counted as expected, nothing else would be worth anything.
fn canary(times: u64) -> Outcome<()> {
    let mut sum: u64 = 0;
    for turn in 0..times {
        for step in 0..1000_u64 {
            sum = std::hint::black_box(sum.wrapping_add(step ^ turn));
        }
    }
    std::hint::black_box(sum);
    Ok(())
}

/// Does `work` this many times, its result seen by somebody, for all that the compiler knows.
fn repeat<T>(times: u64, mut work: impl FnMut() -> Outcome<T>) -> Outcome<()> {
    for _ in 0..times {
        std::hint::black_box(work()?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::CASES;

    #[test]
    fn every_case_works() {
        for case in CASES {
            assert_eq!((case.repeat)(3), Ok(()), "{}", case.name);
        }
    }

    #[test]
    fn names_are_distinct() {
        let mut names: Vec<&str> = CASES.iter().map(|case| case.name).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), CASES.len());
    }
}
