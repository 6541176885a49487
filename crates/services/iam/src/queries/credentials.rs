//! Passwords, signing certificates and SSH public keys in the store, under the unique ids of their users: who is made
//! again under an old name has none of them.

use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_store::{Expect, Name, Table};

use crate::records::{LoginProfileRecord, SigningCertificateRecord, SshPublicKeyRecord};

/// The group under which views learn whose signing certificates have changed.
pub(crate) const CERTIFICATES_GROUP: &str = "signing-certificates";
/// More than a user can have of one kind.
const OF_ONE_USER_MAX: usize = 64;

/// Reads passwords, signing certificates and SSH public keys.
pub(crate) trait CredentialQueries {
    /// The password of the user with this unique id, unless there is none.
    fn login_profile(&self, user: &str) -> Result<Option<Stored<LoginProfileRecord>>, Failure>;

    /// The signing certificates of a user, by unique id, or of an account's root, by the account's id.
    fn signing_certificates(
        &self,
        owner: &str,
    ) -> Result<Vec<Stored<SigningCertificateRecord>>, Failure>;

    /// The SSH public keys of the user with this unique id.
    fn ssh_public_keys(&self, user: &str) -> Result<Vec<Stored<SshPublicKeyRecord>>, Failure>;
}

impl CredentialQueries for Repository {
    fn login_profile(&self, user: &str) -> Result<Option<Stored<LoginProfileRecord>>, Failure> {
        self.read(&login_profile_store_name(user))
    }

    fn signing_certificates(
        &self,
        owner: &str,
    ) -> Result<Vec<Stored<SigningCertificateRecord>>, Failure> {
        let leading = [owner.as_bytes()];
        let found =
            self.list_stored(Table::SigningCertificates, &leading, None, OF_ONE_USER_MAX)?;
        Ok(found.records)
    }

    fn ssh_public_keys(&self, user: &str) -> Result<Vec<Stored<SshPublicKeyRecord>>, Failure> {
        let leading = [user.as_bytes()];
        let found = self.list_stored(Table::SshPublicKeys, &leading, None, OF_ONE_USER_MAX)?;
        Ok(found.records)
    }
}

/// Writes passwords, signing certificates and SSH public keys.
pub(crate) trait CredentialWrites {
    /// Writes the password of a user.
    fn put_login_profile(self, expect: Expect, record: &LoginProfileRecord) -> Self;

    /// Deletes the password of a user.
    fn delete_login_profile(self, profile: &Stored<LoginProfileRecord>) -> Self;

    /// Writes a signing certificate.
    fn put_signing_certificate(self, expect: Expect, record: &SigningCertificateRecord) -> Self;

    /// Deletes a signing certificate.
    fn delete_signing_certificate(self, certificate: &Stored<SigningCertificateRecord>) -> Self;

    /// Writes an SSH public key.
    fn put_ssh_public_key(self, expect: Expect, record: &SshPublicKeyRecord) -> Self;

    /// Deletes an SSH public key.
    fn delete_ssh_public_key(self, key: &Stored<SshPublicKeyRecord>) -> Self;
}

impl CredentialWrites for Changes {
    fn put_login_profile(self, expect: Expect, record: &LoginProfileRecord) -> Self {
        self.put(login_profile_store_name(&record.user), expect, record)
    }

    fn delete_login_profile(self, profile: &Stored<LoginProfileRecord>) -> Self {
        let name = login_profile_store_name(&profile.record.user);
        self.delete(name, profile.version)
    }

    fn put_signing_certificate(self, expect: Expect, record: &SigningCertificateRecord) -> Self {
        self.put(certificate_store_name(record), expect, record)
            .indexing(CERTIFICATES_GROUP, record.owner.as_bytes())
    }

    fn delete_signing_certificate(self, certificate: &Stored<SigningCertificateRecord>) -> Self {
        let name = certificate_store_name(&certificate.record);
        self.delete(name, certificate.version)
            .indexing(CERTIFICATES_GROUP, certificate.record.owner.as_bytes())
    }

    fn put_ssh_public_key(self, expect: Expect, record: &SshPublicKeyRecord) -> Self {
        self.put(ssh_public_key_store_name(record), expect, record)
    }

    fn delete_ssh_public_key(self, key: &Stored<SshPublicKeyRecord>) -> Self {
        self.delete(ssh_public_key_store_name(&key.record), key.version)
    }
}

fn login_profile_store_name(user: &str) -> Name {
    Name::new(Table::LoginProfiles, &[user.as_bytes()])
}

fn certificate_store_name(record: &SigningCertificateRecord) -> Name {
    let components = [record.owner.as_bytes(), record.id.as_bytes()];
    Name::new(Table::SigningCertificates, &components)
}

fn ssh_public_key_store_name(record: &SshPublicKeyRecord) -> Name {
    let components = [record.user.as_bytes(), record.id.as_bytes()];
    Name::new(Table::SshPublicKeys, &components)
}
