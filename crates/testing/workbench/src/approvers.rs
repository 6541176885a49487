//! The approvers of the bench's account, and protections that need no call of Strongroom's own API.

use std::sync::LazyLock;

use strongroom_aws::text::NEEDS_APPROVAL;
use strongroom_core::protection::requests::Approval;
use strongroom_core::protection::{Protection, approvers};
use strongroom_core::storage::records::ApproverRecord;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa::{PrivateKey, Signature};
use strongroom_store::{Marker, StoreVersion};

use super::Bench;

/// The people who have a key. The last one is not enrolled.
const PEOPLE: [&str; 4] = ["alice", "bob", "carol", "dana"];
static KEYS: LazyLock<[PrivateKey; 4]> =
    LazyLock::new(|| PEOPLE.map(|_| PrivateKey::generate(2048).unwrap()));

/// Returns the name and the public key of one of the people.
pub fn approver(name: &str) -> ApproverRecord {
    ApproverRecord {
        name: name.to_owned(),
        public_key: key_of(name).public_spki(),
    }
}

/// Returns the signature of `text` by one of the people.
pub fn signature(name: &str, text: &str) -> Vec<u8> {
    let padding = Signature::Pss {
        hash: Hash::Sha256,
        mask: Hash::Sha256,
        salt: 32,
    };
    let signed = key_of(name).sign(padding, &sha256(&[text.as_bytes()]));
    signed.unwrap()
}

/// Returns the ID of the request that the message of a denial names, and fails on any other message.
pub fn request_id(message: &str) -> String {
    let (_, rest) = message.split_once(NEEDS_APPROVAL).expect(message);
    rest.split(',').next().unwrap().to_owned()
}

fn key_of(name: &str) -> &'static PrivateKey {
    &KEYS[PEOPLE.iter().position(|known| *known == name).unwrap()]
}

impl Bench {
    /// Finalizes the upgrade, and enrols alice, bob and carol, of whom two must sign.
    pub async fn enrol_approvers(&self) {
        let (records, account) = (&self.core.records, self.root().account);
        let finalized = records.setting_marker(Marker::Finalized(StoreVersion::V5));
        let all = PEOPLE[..3].iter().copied().map(approver).collect();
        let record = approvers::validate(account, all, 2).unwrap();
        let (expect, _) = approvers::replaceable(records, account).unwrap();
        let changes = approvers::put(finalized.unwrap(), expect, &record);
        records.commit(changes).await.unwrap();
    }

    /// Enrols the approvers, and protects the key or cluster `id`.
    pub async fn protect(&self, id: &str) {
        self.enrol_approvers().await;
        let records = &self.core.records;
        let protection = Protection::of(records, self.root().account, id).unwrap();
        let changes = protection.begin(records, id.to_owned(), self.core.env.clock.now());
        records.commit(changes.unwrap().unwrap()).await.unwrap();
    }

    /// Has alice and bob sign the request that the message of a denial names.
    pub async fn approve(&self, message: &str) {
        let (account, id) = (self.root().account, request_id(message));
        for name in &PEOPLE[..2] {
            let mut approval = Approval::with_id(&self.core, account, &id).await.unwrap();
            let signature = signature(name, &approval.request.record.text);
            let (_, changes) = approval.sign(&signature).unwrap();
            self.core.records.commit(changes).await.unwrap();
        }
    }
}
