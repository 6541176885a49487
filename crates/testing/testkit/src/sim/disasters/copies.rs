//! Copies that run beside the main server. None may stop it, change it or take its place unasked.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::json;
use strongroom_admin::socket::request;
use strongroom_aws::strongroom::UNCOPIED_HEADER;
use strongroom_backup::journal::Until;
use strongroom_backup::takeover::Side;
use strongroom_core::restriction::Activity;
use strongroom_core::state::hold;
use strongroom_health::Condition;

use super::server::Running;
use super::target::TargetState;
use super::world::World;

pub(super) const KEEP_STORE: request::ResumeKeeping = request::ResumeKeeping {
    side: Side::Store,
    is_dry_run: false,
    listed_keys: None,
};

impl World {
    /// The copy serves on hold, whether or not it was marked.
    pub(super) fn run_clone(&mut self) {
        self.copy();
        if !self.is_healthy() {
            return;
        }
        let data = self.duplicate_main();
        match self.chance.below(5) {
            0 => hold::mark(&data).unwrap(),
            1 => self.ordinary_calls(),
            // As in the clone of a whole disk, nothing in the folder shows that it is a copy.
            2 => fs::remove_file(data.join("identity")).unwrap(),
            _ => {}
        }
        *self.setup.bystander.lock().unwrap() = self.main.take();
        let mut clone = self.start_copy(&data, self.setup.target.clone());
        self.vandalize(&mut clone);
        self.main = self.setup.bystander.lock().unwrap().take();
        self.copy();
        assert_eq!(clone.server.restriction(Activity::Serve), None);
        assert!(
            clone.server.restriction(Activity::Lead).is_some(),
            "two servers write the journal"
        );
        assert!(
            self.is_healthy() && self.create_key(),
            "a clone has stopped its original"
        );
        self.outcomes.push("cloned");
    }

    pub(super) fn stage(&mut self) {
        let journal = self.settle();
        let is_clone = self.chance.one_in(2);
        let data = match is_clone {
            true => self.duplicate_main(),
            false => self.restore(Until::End, false).unwrap(),
        };
        let (is_shared, answers) = (!self.chance.one_in(3), self.chance.one_in(2));
        // Only with a key that the copy lacks does the original keep serving.
        let has_own_key = !is_clone && is_shared && !answers && self.create_key();
        let target = if is_shared {
            self.setup.target.clone()
        } else {
            self.new_folder()
        };
        *self.setup.bystander.lock().unwrap() = self.main.take_if(|_| answers);
        let mut staging = self.start_copy(&data, target);
        staging.copy();
        staging.ask(KEEP_STORE).unwrap();
        let was_stopped = self.chance.one_in(3);
        if is_shared && !answers && !was_stopped {
            // It wakes before the copy's first call.
            staging.copy();
            self.look_around();
        }
        self.vandalize(&mut staging);
        if is_shared && answers {
            assert!(
                staging.ask(KEEP_STORE).is_err(),
                "a copy has replaced a running original"
            );
        }
        let main = self
            .main
            .take()
            .or(self.setup.bystander.lock().unwrap().take());
        self.main = main;
        if !was_stopped {
            self.look_around();
        }
        let home = self.main().data();
        self.start(&home);
        if is_shared && !answers && !has_own_key {
            // It cannot tell this from its return after a move.
            assert!(self.main().reports(Condition::StoreBehind));
            drop(staging);
            self.main().ask(KEEP_STORE).unwrap();
            self.look_around();
            assert!(self.is_healthy(), "the printed command does not suffice");
            return assert_eq!(self.broken(), []);
        }
        if is_shared && !answers {
            assert!(
                self.main().reports(Condition::HistoryForked) && self.live_journal().is_err(),
                "a copy has taken over unnoticed"
            );
            self.follow();
            *self.setup.bystander.lock().unwrap() = self.main.take();
            assert!(
                staging.ask(KEEP_STORE).is_err(),
                "a copy has overruled a running original"
            );
            self.main = self.setup.bystander.lock().unwrap().take();
            self.main().ask(KEEP_STORE).unwrap();
            self.outcomes.push("took the target back");
        }
        self.vandalize(&mut staging);
        self.look_around();
        assert!(self.is_healthy(), "a copy has restricted its original");
        assert_eq!(self.live_journal(), Ok(journal));
        assert_eq!(self.broken(), []);
        self.outcomes.push("staged");
    }

    pub(super) fn contest(&mut self) {
        self.copy();
        let data = self.restore(Until::End, false).unwrap();
        let [first, second] = [(); 2].map(|()| self.new_key().unwrap());
        self.copy();
        let original = self.main.take();
        self.start(&data);
        self.main().ask(KEEP_STORE).unwrap();
        self.copy();
        self.main = original;
        self.look_around();
        assert!(self.main().reports(Condition::HistoryForked));
        assert!(!self.disables_with_copy(&first));
        self.main().ask(KEEP_STORE).unwrap();
        assert!(self.disables_with_copy(&second));
    }

    pub(super) fn resume_clone_blindly(&mut self) {
        self.copy();
        let data = self.duplicate_main();
        hold::mark(&data).unwrap();
        self.set_target(TargetState::Down);
        let mut clone = self.setup.start(&data, None);
        let refusal = clone.ask(request::Resume {}).err().unwrap_or_default();
        assert!(refusal.contains("--keep store"), "{refusal}");
        clone.ask(KEEP_STORE).unwrap();
    }

    /// Disables `key`, and returns false if the response says that the copy is missing.
    fn disables_with_copy(&mut self, key: &str) -> bool {
        let (main, input) = (self.main.as_mut().unwrap(), json!({"KeyId": key}));
        let reply = main.send(&self.signer, "kms", "DisableKey", &input);
        assert!(reply.status.is_success());
        reply
            .headers
            .iter()
            .all(|(name, _)| *name != UNCOPIED_HEADER)
    }

    pub(super) fn recover_lost(&mut self) {
        let journal = self.settle();
        assert_eq!(self.live_journal(), Ok(journal));
        self.lose_disk();
        self.main().ask(request::Resume {}).unwrap();
        self.copy();
        assert!(self.is_healthy(), "a recovery needs a further step");
        assert_eq!(self.broken(), []);
    }

    pub(super) fn change_target(&mut self) {
        self.settle();
        let (former, new) = (self.setup.target.clone(), self.new_folder());
        self.restart(|main, world| {
            main.stop();
            world.setup.target.clone_from(&new);
        });
        self.create_key();
        self.setup.target.clone_from(&former);
        assert!(
            self.live_journal().is_err(),
            "the former target passes for complete"
        );
        if self.chance.one_in(2) {
            self.restart(|main, _| main.stop());
            fs::remove_dir_all(new).unwrap();
        } else {
            // Snapshots and the standby would still name the former folder.
            (self.setup.target, self.standby) = (new, None);
            self.snapshots.clear();
            self.snapshot_running();
        }
        self.outcomes.push("target changed");
    }

    /// Makes the server healthy, and returns its journal.
    fn settle(&mut self) -> String {
        self.recover();
        self.copy();
        self.main()
            .server
            .backups
            .journal_status()
            .unwrap()
            .name
            .unwrap()
    }

    /// Starts it on this machine or another.
    fn start_copy(&mut self, data: &Path, target: PathBuf) -> Running {
        let own = (
            self.setup.machine.clone(),
            std::mem::replace(&mut self.setup.target, target),
        );
        if !self.chance.one_in(3) {
            self.setup.machine.id = Some(vec![0]);
        }
        if self.chance.one_in(2) {
            drop(self.setup.start(data, None));
        }
        let copy = self.setup.start(data, None);
        (self.setup.machine, self.setup.target) = own;
        copy
    }

    /// Makes changes on a copy that would break the promises of its original.
    fn vandalize(&self, copy: &mut Running) {
        for key in &self.keys {
            let _refused = copy.call(&self.signer, "ScheduleKeyDeletion", &json!({"KeyId": key}));
        }
        let _refused = copy.call(&self.signer, "CreateKey", &json!({}));
        copy.copy();
    }
}
