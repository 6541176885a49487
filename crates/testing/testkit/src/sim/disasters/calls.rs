//! The calls and commands of an ordinary day. Each that succeeds adds a promise to the ledger.

use serde_json::{Value, json};
use strongroom_admin::proof::{from_hex, to_hex};
use strongroom_admin::socket::reply::Challenge;
use strongroom_admin::socket::request;
use strongroom_base::{Clock, Secret, hex};
use strongroom_core::restriction::Activity;
use strongroom_core::timers;
use strongroom_crypto::exchange::Recipient;
use strongroom_key_process::proof::{Secrets, Subject};
use strongroom_key_protocol::command::PURPOSE_SHARE;
use strongroom_key_protocol::slot::{SlotChange, SlotInfo};
use strongroom_key_protocol::wire::List;

use super::ledger::{PLAINTEXT, Promise, state_of};
use super::server::DAY;
use super::world::World;

impl World {
    /// Returns whether the server has created it.
    pub(super) fn create_key(&mut self) -> bool {
        let Some(key) = self.new_key() else {
            return false;
        };
        self.keys.push(key.clone());
        self.encrypt(key);
        true
    }

    pub(super) fn rotate_key(&mut self) {
        let key = self.chance.pick(&self.keys).clone();
        if self
            .call("RotateKeyOnDemand", &json!({"KeyId": key}))
            .is_some()
        {
            self.encrypt(key);
        }
    }

    pub(super) fn disable_key(&mut self) {
        let key = self.chance.pick(&self.keys).clone();
        if self.call("DisableKey", &json!({"KeyId": key})).is_some() {
            self.add_revocation(Promise::Disabled(key));
        }
    }

    pub(super) fn schedule_deletion(&mut self) {
        if let Some(key) = self.new_key() {
            self.call(
                "ScheduleKeyDeletion",
                &json!({"KeyId": key, "PendingWindowInDays": 7}),
            );
            self.doomed.push(key);
        }
    }

    pub(super) fn cancel_deletion(&mut self) {
        let key = self.chance.pick(&self.doomed).clone();
        if self
            .call("CancelKeyDeletion", &json!({"KeyId": key}))
            .is_some()
        {
            self.add_revocation(Promise::Survives(key));
        }
    }

    pub(super) fn replace_slot(&mut self) {
        self.copy();
        if !self.may(Activity::Change) {
            return;
        }
        let status = self.main().status();
        let (name, recipient) = (
            format!("slot{}", self.setup.shares.len()),
            Recipient::generate(),
        );
        let former = &status.slots.0[0].info;
        let add = SlotChange::Add {
            slot: SlotInfo {
                name: name.clone(),
                ..former.clone()
            },
            recipient: recipient.public(),
        };
        let shares = self.change_slots(&former.name, &add);
        let open = |sealed: &String| {
            recipient
                .open(PURPOSE_SHARE, &hex::decode(sealed).unwrap())
                .unwrap()
        };
        self.setup
            .shares
            .insert(name.clone(), shares.iter().map(open).collect());
        let secrets = self.setup.boxed_shares(&status, &name);
        self.main()
            .ask(request::OpenSlot {
                name: name.clone(),
                secrets,
            })
            .unwrap();
        self.change_slots(&name, &SlotChange::MarkTested(name.clone()));
        self.change_slots(&name, &SlotChange::Remove(former.name.clone()));
        self.ledger
            .add(Promise::SlotRemoved(former.name.clone()), false);
        self.outcomes.push("slot replaced");
    }

    pub(super) fn rotate_domain(&mut self) {
        self.copy();
        if self.may(Activity::Change) {
            let epoch = self.main().status().epoch;
            self.main().ask(request::RotateDomain {}).unwrap();
            self.main().ask(request::RetireEpoch { epoch }).unwrap();
        }
    }

    pub(super) fn back_up(&mut self) {
        self.clock.run(DAY);
        self.copy();
        self.main().back_up();
    }

    /// No warning excuses the destruction of a key whose deletion was cancelled.
    pub(super) fn wait(&mut self) {
        self.clock.run(40 * DAY);
        self.copy();
        if !self.may(Activity::Serve) {
            return;
        }
        let now = self.clock.now().0;
        self.main().ask(request::ConfirmClock { now }).unwrap();
        let (main, signer) = (self.main.as_mut().unwrap(), &self.signer);
        let mut destroyed = self.doomed.clone();
        destroyed.retain(|key| state_of(main, signer, key).is_some());
        let core = main.server.core().unwrap();
        main.run(timers::run_due_key_timers(&core));
        destroyed.retain(|key| state_of(main, signer, key).is_none());
        for key in destroyed {
            assert!(
                !self.ledger.protects(&key),
                "{key} was destroyed after its deletion was cancelled"
            );
            self.outcomes.push("key deleted");
        }
    }

    fn call(&mut self, operation: &str, input: &Value) -> Option<Value> {
        let answer = self
            .main
            .as_mut()
            .unwrap()
            .call(&self.signer, operation, input);
        self.unseal_if_needed();
        answer.ok()
    }

    pub(super) fn new_key(&mut self) -> Option<String> {
        Some(
            self.call("CreateKey", &json!({}))?["KeyMetadata"]["Arn"]
                .as_str()?
                .to_owned(),
        )
    }

    fn encrypt(&mut self, key: String) {
        let mut answer = self
            .call("Encrypt", &json!({"KeyId": key, "Plaintext": PLAINTEXT}))
            .expect("a new key encrypts");
        let promise = Promise::Decrypts(key, answer["CiphertextBlob"].take());
        self.ledger.add(promise, true);
    }

    /// Returns the sealed shares of a new slot.
    fn change_slots(&mut self, authorizing: &str, change: &SlotChange) -> Vec<String> {
        let Challenge { challenge } = self.main().ask(request::NewChallenge {}).unwrap();
        let shares = self.setup.shares[authorizing]
            .iter()
            .map(|share| Secret::new(share.expose().clone()));
        let secrets = Secrets {
            current: List(shares.collect()),
            new: Secret::new(Vec::new()),
        };
        let proof = secrets
            .prove(&from_hex(&challenge).unwrap(), Subject::Slots(change))
            .unwrap();
        let (change, proof) = (to_hex(change), to_hex(&proof));
        let changed = self.main().ask(request::ChangeSlots {
            change,
            proof,
            custodians: Vec::new(),
        });
        changed.unwrap().shares
    }
}
