//! Overwrites bytes with zeros in a way that the optimizer cannot remove.
//!
//! `Zeroize` makes one volatile store per byte, which is a function call per byte without link-time
//! optimization. For a message, that takes longer than encrypting it.

use std::mem::MaybeUninit;

use zeroize::optimization_barrier;

/// A container of bytes that can be erased.
pub trait Wipe {
    /// Zeroes its memory, including spare capacity. A vector or string is empty afterwards.
    fn wipe(&mut self);
}

impl Wipe for [u8] {
    fn wipe(&mut self) {
        self.fill(0);
        optimization_barrier::<[u8]>(self);
    }
}

impl<const N: usize> Wipe for [u8; N] {
    fn wipe(&mut self) {
        self.as_mut_slice().wipe();
    }
}

impl Wipe for Vec<u8> {
    fn wipe(&mut self) {
        self.as_mut_slice().wipe();
        let spare = self.spare_capacity_mut();
        spare.fill(MaybeUninit::new(0));
        optimization_barrier::<[MaybeUninit<u8>]>(spare);
        self.clear();
    }
}

impl Wipe for String {
    fn wipe(&mut self) {
        std::mem::take(self).into_bytes().wipe();
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::os::unix::fs::FileExt;

    use super::Wipe;

    #[test]
    fn a_vector_is_wiped_beyond_its_length() {
        let mut bytes = vec![7_u8; 100];
        let address = u64::try_from(bytes.as_ptr().expose_provenance()).unwrap();
        let memory = File::open("/proc/self/mem").unwrap();
        let allocation = || {
            let mut found = [1; 100];
            memory.read_exact_at(&mut found, address).unwrap();
            found
        };
        bytes.truncate(40);
        assert_eq!(allocation(), [7; 100]);
        bytes.wipe();
        assert_eq!(allocation(), [0; 100]);
        assert!(bytes.is_empty());
    }
}
