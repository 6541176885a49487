//! Finds the conditions of a policy that protect nothing on this TPM.

use std::fmt;
use std::path::Path;

use strongroom_base::Env;

use crate::connection::Connection;
use crate::object::read_pcr;
use crate::wire::{Command, Digest, Reader};
use crate::{Error, Policy};

/// The debug and application PCRs, which a PC Client TPM lets any program reset.
const RESETTABLE_PCRS: [u8; 2] = [16, 23];
/// A PCR with only the `EV_SEPARATOR` event, four zero bytes, that firmware adds to PCRs 0 to 7.
const ONLY_SEPARATOR: Digest = [
    0x3d, 0x45, 0x8c, 0xfe, 0x55, 0xcc, 0x03, 0xea, 0x1f, 0x44, 0x3f, 0x15, 0x62, 0xbe, 0xec, 0x8d,
    0xf5, 0x1c, 0x75, 0xe1, 0x4a, 0x9f, 0xcf, 0x9a, 0x72, 0x34, 0xa1, 0x3f, 0x19, 0x8e, 0x79, 0x69,
];
const CAP_TPM_PROPERTIES: u32 = 6;
const PT_PERMANENT: u32 = 0x200;
const PT_LOCKOUT_INTERVAL: u32 = 0x210;
/// A bit of `TPMA_PERMANENT`.
const LOCKOUT_AUTH_SET: u32 = 1 << 2;

/// A reason why a policy protects less than it appears to. The text gives the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weakness {
    /// This PCR still has its initial value, or only the firmware's separator.
    UnmeasuredPcr(u8),
    /// Any program can reset this PCR, and extend it to the same value again.
    ResettablePcr(u8),
    /// The count of wrong PINs can be reset without a password.
    NoLockoutPassword,
    /// The TPM does not count wrong PINs.
    LockoutDisabled,
}

/// Returns the weaknesses of `policy` on the TPM at `device`. It changes nothing in the TPM.
pub fn weaknesses(device: &Path, env: &Env, policy: &Policy<'_>) -> Result<Vec<Weakness>, Error> {
    Connection::run(device, env, &|tpm| {
        let mut found = Vec::new();
        for index in policy.pcrs.indexes() {
            if RESETTABLE_PCRS.contains(&index) {
                found.push(Weakness::ResettablePcr(index));
            } else if is_unmeasured(read_pcr(tpm, index)?) {
                found.push(Weakness::UnmeasuredPcr(index));
            }
        }
        if policy.pin.is_some() {
            // Part 3, TPM2_DictionaryAttackParameters: a recovery time of zero disables the count.
            if read_property(tpm, PT_LOCKOUT_INTERVAL)? == 0 {
                found.push(Weakness::LockoutDisabled);
            }
            if read_property(tpm, PT_PERMANENT)? & LOCKOUT_AUTH_SET == 0 {
                found.push(Weakness::NoLockoutPassword);
            }
        }
        Ok(found)
    })
}

impl fmt::Display for Weakness {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnmeasuredPcr(index) => write!(
                out,
                "nothing has been measured into PCR {index}, so any system that boots here can \
                 match it; enable measured boot or choose other --pcrs, and replace the slot"
            ),
            Self::ResettablePcr(index) => write!(
                out,
                "any program can reset PCR {index} and reproduce its value; choose other --pcrs, \
                 and replace the slot"
            ),
            Self::NoLockoutPassword => out.write_str(
                "the TPM has no lockout password, so anyone with the machine can reset its lockout \
                 and guess the PIN without limit; set one with `tpm2_changeauth -c lockout \
                 file:PASSWORD_FILE`, and keep it elsewhere",
            ),
            Self::LockoutDisabled => out.write_str(
                "the TPM does not count wrong PINs, so anyone with the machine can guess without \
                 limit; run `tpm2_dictionarylockout --setup-parameters --max-tries 32 \
                 --recovery-time 600 --lockout-recovery-time 86400`",
            ),
        }
    }
}

/// PCRs start as all zeros or all ones, but PCR 0 ends with the locality of `TPM2_Startup`.
fn is_unmeasured(value: Digest) -> bool {
    let [leading @ .., _] = value;
    leading == [0; 31] || leading == [0xff; 31] || value == ONLY_SEPARATOR
}

fn read_property(tpm: &mut Connection<'_>, property: u32) -> Result<u32, Error> {
    let query = [CAP_TPM_PROPERTIES, property, 1].map(u32::to_be_bytes);
    let response = tpm.call(Command::GetCapability, &[], &[], query.as_flattened())?;
    let mut fields = Reader(&response.parameters);
    let [_more_data] = fields.array()?;
    let header = [CAP_TPM_PROPERTIES, 1, property].map(u32::to_be_bytes);
    fields.literal(header.as_flattened())?;
    fields.u32()
}
