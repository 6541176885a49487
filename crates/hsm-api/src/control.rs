//! What the service and an HSM say to each other. The service starts the HSM, gives it what it stored, and stores what it is
//! given; it learns no key, and nothing of what a key may do. A command's number is never reused.

use crate::command::UnsealProgress;
use crate::status::Status;
use crate::table::commands;
use crate::wire::List;

pub use crate::table::Command;

/// The most bytes of records in a message, either way: the rest follows in the next.
pub const RECORDS_LENGTH_MAX: usize = 60 * 1024;
/// The longest record.
pub const RECORD_LENGTH_MAX: usize = 40 * 1024;

commands! {
    /// Answered in every phase: Empty, Sealed, Open once the cluster is, Failed.
    1 GetStatus {} -> Status;
    /// Hands over the bytes of `hsm.seal`. First.
    3 LoadSeal<'a> {
        /// The file's bytes.
        seal: &'a [u8],
    } -> ();
    /// Offers the unseal secret, as to the key process of the KMS.
    4 Unseal<'a> {
        /// Key file, passphrase or one share, in a box to the exchange key.
        secret: &'a [u8],
    } -> UnsealProgress;
    /// Makes or opens the cluster, and forgets the domain. Answers with what proves the cluster to its owner, while the domain
    /// is there.
    16 OpenCluster<'a> {
        /// The bytes of the cluster's seal; empty for a new cluster.
        seal: &'a [u8],
        /// The name of the cluster.
        label: &'a [u8],
        /// Whether it is for development: short passwords are good enough.
        is_for_development: bool,
    } -> ClusterSeal;
    /// Makes the first admin, `admin`, and the first crypto user, `user`, with one password. For development, and for a cluster
    /// that has no records: what comes back is to be stored, and then handed over as any other.
    19 CreateInitialUsers<'a> {
        /// The password of both.
        password: &'a [u8],
    } -> Changes;
    /// Hands over stored records, in any order, until there are no more.
    17 LoadRecords<'a> {
        /// The records.
        records: List<StoredRecord<'a>>,
    } -> ();
    /// Says that these were all. From here on applications are answered.
    18 Serve<'a> {
        /// The stored head; empty if there is none.
        head: &'a [u8],
        /// The cluster's certificate in DER, which its owner signed; empty without one.
        certificate: &'a [u8],
    } -> ();
    /// Hands over changes that another HSM of the cluster made. They are stored, and take effect here, too. What this one
    /// had given to be stored is worked out again, as far as it is still needed.
    21 Apply<'a> {
        /// Their number, the one after the last.
        sequence: u64,
        /// Records that are new or replace others.
        records: List<StoredRecord<'a>>,
        /// Records that end.
        deleted: List<u64>,
        /// The new head.
        head: &'a [u8],
    } -> ();
    /// Tells what the HSM is busy with, for metrics.
    22 GetUsage {} -> Usage;

    /// Waits until there is something to store, and gives it. To be asked on the second socket, which it keeps.
    32 TakeChanges {} -> Changes;
    /// Says that changes are durable, and that every other HSM of the cluster has them: they take effect, and whoever asked for
    /// them is answered.
    33 Confirm {
        /// The sequence that they came with.
        sequence: u64,
    } -> ();
    /// Says that changes are not stored, and will not be.
    34 Abandon {
        /// The sequence that they came with.
        sequence: u64,
    } -> ();
}

crate::message! {
    /// A record as it is stored.
    StoredRecord<'a> {
        /// Its name.
        id: u64,
        /// Its bytes.
        value: &'a [u8],
    }
    /// A record to be stored.
    Record {
        /// Its name.
        id: u64,
        /// Its bytes.
        value: Vec<u8>,
    }
    /// The answer to OpenCluster.
    ClusterSeal {
        /// What must be durable before anything else of the cluster is; empty if nothing changed.
        seal: Vec<u8>,
        /// The public key of the cluster, a DER SubjectPublicKeyInfo: what applications know it by.
        public: Vec<u8>,
        /// What proves it to its owner.
        certificates: ClusterCertificates,
    }
    /// What proves to its owner that an HSM of this domain made a cluster's key. All in DER.
    ClusterCertificates {
        /// The request for the cluster's certificate, PKCS #10.
        request: Vec<u8>,
        /// The certificate of the HSM, with the same key.
        hsm: Vec<u8>,
        /// The certificate of the key that signed it.
        hardware: Vec<u8>,
        /// The certificate that signed that: the root of the domain.
        root: Vec<u8>,
    }
    /// What an HSM is busy with.
    Usage {
        /// Connections of applications.
        connections: u32,
        /// Applications.
        applications: u32,
        /// Keys that last.
        token_keys: u32,
        /// Keys of sessions.
        session_keys: u32,
        /// Users.
        users: u32,
        /// How many there may be.
        users_max: u32,
    }
    /// Something that the audit log shall have.
    Event {
        /// Counts the events of a cluster, without gaps.
        sequence: u64,
        /// When, in milliseconds since the Unix epoch.
        time: u64,
        /// What was done, by the name that AWS CloudHSM's log has for it.
        operation: String,
        /// How it deleted: the number of a [`ErrorCode`](crate::error::ErrorCode), or 0.
        outcome: u16,
        /// Who did it; empty for nobody who is known.
        user: String,
        /// On whom, if on a user.
        subject: String,
        /// On what, if on an object; else 0.
        object: u64,
    }
    /// What is to be stored in one transaction, if the stored head is that of sequence `follows`.
    Changes {
        /// Their number.
        sequence: u64,
        /// The number of the changes before, 0 if there are none.
        previous: u64,
        /// Records that are new or replace others.
        records: List<Record>,
        /// Records that end.
        deleted: List<u64>,
        /// What the audit log shall have.
        events: List<Event>,
        /// The new head.
        head: Vec<u8>,
        /// Whether the HSM wiped itself: it ends when these are confirmed, and is not to be started again.
        is_zeroized: bool,
    }
}
