//! Servers that meet while one of them is paused or on hold.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use strongroom_backup::journal::Until;
use strongroom_core::audit::server_events::put_hold;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_core::storage::repository::Changes;
use strongroom_core::timers;
use strongroom_health::Condition;

use super::copies::KEEP_STORE;
use super::server::Running;
use super::target::TargetState;
use super::world::{ROUND_TIME, World};
use crate::sim::chance::Seeded;

/// What an original does around the time at which it is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Original {
    Idles,
    Reads,
    /// Its journal has the date of the read, and its successor has discarded that.
    HasRead,
    Revokes,
    /// It wakes before the first change of its successor.
    WakesEarly,
}

impl World {
    pub(super) fn pause(&mut self) {
        use Original::*;
        for conduct in [Idles, Reads, HasRead, Revokes, WakesEarly] {
            let name = format!("{conduct:?}");
            let secret = json!({"Name": name, "SecretString": "value", "ClientRequestToken": "0".repeat(32)});
            self.send("secretsmanager", "CreateSecret", &secret)
                .unwrap();
            let [ours, theirs] = [(); 2].map(|()| json!({"KeyId": self.new_key().unwrap()}));
            self.copy();
            let data = self.restore(Until::End, false).unwrap();
            let mut original = self.main.take().unwrap();
            if conduct == HasRead {
                self.read_secret(&mut original, &name);
                self.clock.run(ROUND_TIME);
                original.copy();
            }
            self.start(&data);
            self.main().ask(KEEP_STORE).unwrap();
            self.copy();
            if conduct != WakesEarly {
                self.send("kms", "DisableKey", &theirs).unwrap();
            }
            match conduct {
                Reads => self.read_secret(&mut original, &name),
                Revokes => {
                    original.call(&self.signer, "DisableKey", &ours).unwrap();
                    let status = original.server.backups.journal_status().unwrap();
                    assert_eq!(status.uncopied_revocations, 1);
                }
                Idles | HasRead | WakesEarly => {}
            }
            original.copy();
            assert_behind(&original);
            self.look_around();
            assert!(self.is_healthy(), "the original contests its successor");
        }
    }

    /// Only the original's own journal shows that a value which the successor lacks was deleted.
    pub(super) fn fail_one_read(&mut self) {
        for has_deleted in [false, true] {
            let name = format!("deleted-{has_deleted}");
            let secret = json!({"Name": name, "SecretString": "value", "ClientRequestToken": "0".repeat(32)});
            self.send("secretsmanager", "CreateSecret", &secret)
                .unwrap();
            let parameter = json!({"Name": name, "Value": "value", "Type": "String"});
            self.send("ssm", "PutParameter", &parameter).unwrap();
            self.copy();
            let main = self.main.take().unwrap();
            let former = main.data();
            main.stop();
            let stopped = self.duplicate(&former);
            fs::remove_dir_all(former).unwrap();
            let data = self.restore(Until::End, false).unwrap();
            self.start(&data);
            self.main().ask(KEEP_STORE).unwrap();
            self.copy();
            if has_deleted {
                self.send("ssm", "DeleteParameter", &json!({"Name": name}))
                    .unwrap();
            }
            // Each restore of a journal makes more than three requests.
            for count in (0..).step_by(3) {
                self.set_target(TargetState::Down);
                let data = self.duplicate(&stopped);
                let mut original = self.setup.start(&data, None);
                self.read_secret(&mut original, &name);
                self.set_target(TargetState::FailsAfter(count));
                original.copy();
                let has_failed = self.target() == TargetState::Working;
                self.set_target(TargetState::Working);
                original.copy();
                assert_behind(&original);
                if !has_failed {
                    break;
                }
            }
            self.look_around();
            assert!(self.is_healthy(), "the original contests its successor");
        }
    }

    /// The successor first continues the folder of the hold, and then begins a history.
    pub(super) fn kill_on_hold(&mut self) {
        for is_resumed in [false, true] {
            self.recover();
            self.take_place_of_main();
            let main = self.main();
            let (former, core) = (main.data(), main.server.core().unwrap());
            // Bookkeeping gets no file of its own.
            let records = &core.records;
            main.run(records.commit_with_journal_record(Changes::default(), |_| {}))
                .unwrap();
            drop(core);
            let data = self.restore_unattended();
            self.start(&data);
            if is_resumed {
                self.resume();
            }
            assert!(self.create_key());
            assert_behind(&self.setup.start(&former, None));
        }
    }

    /// Two servers with the same random numbers stand for one before and after the revert.
    pub(super) fn revert_memory_on_hold(&mut self) {
        self.copy();
        self.main = None;
        let folders = [(); 2].map(|()| self.restore_unattended());
        let random = Arc::clone(&self.setup.env.random);
        let [mut later, mut reverted] = folders.map(|data| {
            self.setup.env.random = Arc::new(Seeded::new(self.chance.apart(1)));
            self.setup.start(&data, None)
        });
        self.setup.env.random = random;
        let key = json!({"KeyId": self.keys[0]});
        later.call(&self.signer, "DisableKey", &key).unwrap();
        let (held, aside) = (self.held_folder(), self.new_folder());
        fs::rename(&held, &aside).unwrap();
        reverted.call(&self.signer, "DisableKey", &key).unwrap();
        assert_eq!(last_span(&mut reverted), last_span(&mut later));
        fs::remove_dir_all(&held).unwrap();
        fs::rename(aside, held).unwrap();

        self.main = Some(later);
        assert!(self.create_key());
        self.clock.run(ROUND_TIME);
        reverted.copy();
        assert_behind(&reverted);
    }

    pub(super) fn keep_store_beside_hold(&mut self) {
        let former = self.take_place_of_main();
        let mut original = self.setup.start(&former, None);
        for is_restarted in [false, true] {
            if is_restarted {
                self.restart(|main, _| main.stop());
            }
            *self.setup.bystander.lock().unwrap() = self.main.take();
            let refusal = original.ask(KEEP_STORE).err().unwrap_or_default();
            self.main = self.setup.bystander.lock().unwrap().take();
            assert!(refusal.contains("is running"), "{refusal}");
            assert_behind(&original);
        }
        assert!(self.create_key(), "the server on hold was displaced");
    }

    pub(super) fn fork_recovered_copy(&mut self) {
        self.copy();
        let data = self.restore_unattended();
        let mut copy = self.setup.start(&data, None);
        self.set_target(TargetState::Down);
        copy.call(&self.signer, "DisableKey", &json!({"KeyId": self.keys[0]}))
            .unwrap();
        self.set_target(TargetState::Working);
        assert!(self.create_key());
        self.recover_lost();
        // A comparison finds this only if it cannot restore the last file that the copy has.
        let core = copy.server.core().unwrap();
        copy.run(core.begin_hold(HoldCause::Forked, put_hold))
            .unwrap();
        drop(core);
        // A forked server looks at the target this often.
        self.clock.run(Duration::from_secs(5 * 60));
        copy.copy();
        copy.copy();
        assert!(copy.reports(Condition::StoreForked));
        self.look_around();
        assert!(
            self.is_healthy() && self.live_journal().is_ok(),
            "a copy contests the live history"
        );
    }

    pub(super) fn hold_cluster(&mut self) {
        self.form_cluster();
        let main = self.main();
        let core = main.server.core().unwrap();
        main.run(core.begin_hold(HoldCause::CaughtUp, put_hold))
            .unwrap();
        drop(core);
        assert!(!self.create_key(), "a key has no copy");
        self.disable_key();
        let status = self.main().server.backups.journal_status().unwrap();
        assert_eq!(status.uncopied_revocations, 1);
        assert!(self.main().reports(Condition::JournalFailing));
        // A node keeps no lease across the jumps of the simulated clock.
        self.lose_disk();
    }

    /// Starts a server that recovers by itself and creates a key. Returns the folder of the former one.
    fn take_place_of_main(&mut self) -> PathBuf {
        self.copy();
        let (former, data) = (self.main().data(), self.restore_unattended());
        self.start(&data);
        assert!(self.create_key(), "a server on hold refuses a key");
        self.copy();
        former
    }

    /// The first read of the day changes the secret's record.
    fn read_secret(&self, server: &mut Running, name: &str) {
        let input = json!({"SecretId": name});
        let reply = server.send(&self.signer, "secretsmanager", "GetSecretValue", &input);
        assert!(reply.status.is_success());
        let core = server.server.core().unwrap();
        server.run(timers::settle(&core)).unwrap();
    }

    fn held_folder(&self) -> PathBuf {
        let mut entries = fs::read_dir(&self.setup.target).unwrap().flatten();
        let held = entries.find(|entry| entry.file_name().to_string_lossy().starts_with("held-"));
        held.unwrap().path()
    }
}

#[track_caller]
fn assert_behind(server: &Running) {
    let restriction = server.server.restriction(Activity::Serve);
    assert_eq!(
        restriction,
        Some(Restriction::Behind),
        "{:?}",
        server.server.health()
    );
}

fn last_span(server: &mut Running) -> u64 {
    let core = server.server.core().unwrap();
    let lineage = server.run(core.records.lineage()).unwrap().unwrap();
    lineage.last_point().unwrap().span
}
