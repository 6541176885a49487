//! MD5 (RFC 1321) and SHA-1 (FIPS 180-4) of input that arrives in pieces, for names and checksums that protocols prescribe. Never
//! where a collision would matter.

use aws_lc_rs::digest as backend;

use crate::{ffi, or_abort};

/// An MD5 digest.
pub struct Md5(ffi::digest::Md5);

impl Md5 {
    /// The digest of nothing yet.
    pub fn new() -> Self {
        Self(or_abort(ffi::digest::Md5::new()))
    }

    /// Appends `data` to what is digested.
    pub fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    /// The digest of everything appended.
    pub fn finish(self) -> [u8; 16] {
        self.0.finish()
    }
}

impl Default for Md5 {
    fn default() -> Self {
        Self::new()
    }
}

/// A SHA-1 digest.
pub struct Sha1(backend::Context);

impl Sha1 {
    /// The digest of nothing yet.
    pub fn new() -> Self {
        Self(backend::Context::new(&backend::SHA1_FOR_LEGACY_USE_ONLY))
    }

    /// Appends `data` to what is digested.
    pub fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    /// The digest of everything appended.
    pub fn finish(self) -> [u8; 20] {
        let mut digest = [0; 20];
        digest.copy_from_slice(self.0.finish().as_ref());
        digest
    }
}

impl Default for Sha1 {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::{Md5, Sha1};

    /// RFC 1321 §A.5 and FIPS 180-2 §A.1.
    #[test]
    fn pieces_are_digested_as_one() {
        let (mut md5, mut sha1) = (Md5::new(), Sha1::new());
        for piece in [&b"a"[..], b"", b"bc"] {
            md5.update(piece);
            sha1.update(piece);
        }
        assert_eq!(
            hex::encode(&md5.finish()),
            "900150983cd24fb0d6963f7d28e17f72"
        );
        assert_eq!(
            hex::encode(&sha1.finish()),
            "a9993e364706816aba3e25717850c26c9cd0d89d"
        );
        assert_eq!(
            hex::encode(&Md5::new().finish()),
            "d41d8cd98f00b204e9800998ecf8427e"
        );
    }
}
