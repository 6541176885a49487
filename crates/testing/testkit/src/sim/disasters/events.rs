//! The disasters, and the operations that replace one server with another.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::BufReader;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use strongroom_admin::socket::request;
use strongroom_backup::journal::{Until, mark_unattended, note_move};
use strongroom_backup::takeover::Side;
use strongroom_core::domain::SEAL_FILE;
use strongroom_core::nodes::files::NodeFile;
use strongroom_core::nodes::{Handlers, NodeOptions};
use strongroom_core::restriction::Activity;
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_core::storage::repository::Changes;
use strongroom_health::Condition;
use strongroom_store::replica::transfer;
use strongroom_store::{Folder, Kind, MemoryShared, Sqlite, SqliteOptions};

use super::copies::KEEP_STORE;
use super::server::{Running, runtime};
use super::target::TargetState;
use super::world::{World, copy_tree};

impl World {
    /// A server that was healthy needs no operator afterwards.
    pub(super) fn restart(&mut self, end: impl FnOnce(Running, &mut Self)) {
        let was_healthy = self.is_healthy();
        let main = self.main.take().unwrap();
        let data = main.data();
        end(main, self);
        if self.chance.one_in(2) {
            self.setup.machine.boot_id = Some(self.setup.env.random_bytes::<16>().into());
        }
        self.start(&data);
        assert!(
            !was_healthy || self.is_healthy(),
            "a restart has restricted the server: {:?}",
            self.main().server.health()
        );
    }

    pub(super) fn crash(&mut self) {
        match self.chance.one_in(2) && self.may(Activity::Destroy) {
            true => self.restart(|main, world| main.crash_while_creating(&world.signer)),
            false => self.restart(|main, _| drop(main)),
        }
    }

    pub(super) fn snapshot(&mut self) {
        if !self.chance.one_in(4) {
            return self.snapshot_running();
        }
        self.restart(|main, world| {
            let data = main.data();
            main.stop();
            let copy = world.duplicate(&data);
            world.snapshots.push(copy);
            world.originals.push(data);
        });
    }

    pub(super) fn snapshot_running(&mut self) {
        let copy = self.duplicate_main();
        self.snapshots.push(copy);
    }

    pub(super) fn revert(&mut self) {
        let snapshot = self.chance.pick(&self.snapshots).clone();
        let data = self.duplicate(&snapshot);
        self.replace_main(&data);
        let outcome = match self.hold_cause() {
            Some(HoldCause::CaughtUp) => "caught up to start",
            Some(HoldCause::Forked) => "forked",
            Some(HoldCause::Behind) => "behind",
            _ => "reverted",
        };
        self.outcomes.push(outcome);
    }

    pub(super) fn revert_without_evidence(&mut self) {
        self.recover();
        self.copy();
        let snapshot = self.duplicate_main();
        self.cancel_deletion();
        self.ordinary_calls();
        let aside = self.new_folder();
        copy_tree(&self.setup.target, &aside);
        let damaged = match self.chance.one_in(3) {
            true => Some(self.damage_last_file()),
            false => {
                self.empty_target();
                None
            }
        };
        for _ in 0..=self.chance.below(2) {
            let data = self.duplicate(&snapshot);
            self.replace_main(&data);
            if self.chance.one_in(2) {
                self.create_key();
            }
            self.wait();
        }
        if let Some(file) = damaged {
            fs::remove_file(file).unwrap();
            self.outcomes.push("repaired");
        } else if self.chance.one_in(3) {
            // The operator vouches for the store by mistake.
            self.resume();
        }
        copy_tree(&aside, &self.setup.target);
        match self.chance.below(3) {
            0 => self.lose_disk(),
            1 => self.replace_main(&snapshot),
            _ => {}
        }
        self.recover();
    }

    pub(super) fn revert_before_damage(&mut self) {
        self.copy();
        let (snapshot, aside) = (self.duplicate_main(), self.new_folder());
        self.new_key().unwrap();
        copy_tree(&self.setup.target, &aside);
        let file = self.damage_last_file();
        self.replace_main(&snapshot);
        self.look_around();
        fs::remove_file(file).unwrap();
        copy_tree(&aside, &self.setup.target);
        let kept = self.main().ask(KEEP_STORE).unwrap();
        assert_eq!(kept.comparison.lost_keys(), 1);
    }

    pub(super) fn lose_power(&mut self) {
        self.copy();
        if !self.is_healthy() {
            return;
        }
        let data = self.main().data();
        self.main.take().unwrap().crash_while_creating(&self.signer);
        self.set_target(TargetState::Down);
        self.start(&data);
        self.disable_key();
        self.set_target(TargetState::Working);
        self.copy();
        assert!(self.is_healthy(), "a crash has restricted the server");
    }

    pub(super) fn lose_disk(&mut self) {
        if let Some(data) = self.restore_end() {
            self.replace_main(&data);
            self.outcomes.push("restored");
        }
    }

    pub(super) fn lose_disk_on_hold(&mut self) {
        self.recover();
        self.copy();
        self.recover_unattended();
        for _ in 0..=self.chance.below(2) {
            assert!(self.create_key(), "a server on hold refuses a key");
            if self.chance.one_in(2) {
                let data = self.main().data();
                self.main.take().unwrap().crash_while_creating(&self.signer);
                self.start(&data);
            }
            self.cancel_deletion();
            self.disable_key();
            let status = self.main().server.backups.journal_status().unwrap();
            assert_eq!(status.uncopied_revocations, 0, "a hold has no journal");
            self.recover_unattended();
            assert_eq!(self.broken(), []);
        }
        self.outcomes.push("restored on hold");
    }

    pub(super) fn recover_unattended(&mut self) {
        let data = self.restore_unattended();
        self.replace_main(&data);
        self.outcomes.push("restored");
    }

    pub(super) fn restore_unattended(&mut self) -> PathBuf {
        let data = self.restore(Until::End, false).unwrap();
        mark_unattended(&data).unwrap();
        data
    }

    pub(super) fn move_machine(&mut self) {
        let Some(data) = self.restore_end() else {
            return;
        };
        self.ordinary_calls();
        if self.chance.one_in(2) {
            self.main.take().unwrap().stop();
        }
        self.replace_main(&data);
        self.resume();
    }

    /// Drops the former spans directly, because the real limit would take over a thousand restarts.
    pub(super) fn move_folder(&mut self) {
        self.copy();
        let main = self.main.take().unwrap();
        let former = main.data();
        main.stop();
        let data = self.duplicate(&former);
        fs::remove_dir_all(former).unwrap();
        self.start(&data);
        self.restart(|main, _| main.stop());
        assert!(!self.may(Activity::Destroy), "a clone runs deletions");
        self.main().ask(request::Resume {}).unwrap();
        let main = self.main();
        let core = main.server.core().unwrap();
        let forget = core
            .records
            .commit_with_journal_record(Changes::default(), |record| {
                record.writers.drain(..record.writers.len() - 1);
            });
        main.run(forget).unwrap();
        self.look_around();
        assert!(self.is_healthy(), "the former journal passes for a fork");
    }

    pub(super) fn revert_move(&mut self, number: usize) {
        self.snapshots.clear();
        self.snapshot();
        let (snapshot, former) = (self.snapshots[0].clone(), self.setup.machine.id.clone());
        if self.chance.one_in(2) {
            self.create_key();
        }
        let data = self.main().data();
        self.main.take().unwrap().stop();
        self.setup.machine.id = Some(vec![2]);
        self.start(&data);
        self.copy();
        assert!(!self.may(Activity::Destroy), "a clone runs deletions");
        if self.chance.one_in(2) {
            self.main().ask(request::Resume {}).unwrap();
        }
        self.revoke(number);
        self.setup.machine.id = self.chance.pick(&[former, Some(vec![3])]).clone();
        let data = self.duplicate(&snapshot);
        self.replace_main(&data);
        assert!(!self.may(Activity::Serve), "a revocation is undone");
        let (side, listed_keys) = (Side::Journal, None);
        let remedy = request::ResumeKeeping {
            side,
            is_dry_run: false,
            listed_keys,
        };
        self.main().ask(remedy).unwrap();
        self.copy();
        assert!(self.is_healthy(), "the printed command does not suffice");
        assert_eq!(self.broken(), []);
    }

    pub(super) fn restore_point(&mut self) {
        let last = self
            .main()
            .server
            .backups
            .journal_status()
            .and_then(|status| status.file);
        let number = last
            .unwrap_or(0)
            .saturating_sub(self.chance.below(4) as u64);
        if let Ok(data) = self.restore(Until::File(number), false) {
            self.replace_main(&data);
        }
    }

    pub(super) fn restore_file(&mut self) {
        let files = fs::read_dir(&self.setup.target)
            .unwrap()
            .map(|entry| entry.unwrap().path());
        if let Some(backup) = files.filter(|path| path.is_file()).max() {
            let data = self.new_folder();
            strongroom_backup::restore(
                &self.setup.env,
                BufReader::new(File::open(backup).unwrap()),
                &data,
            )
            .unwrap();
            self.replace_main(&data);
        }
    }

    pub(super) fn create_standby(&mut self) {
        if let Ok(data) = self.restore(Until::End, true) {
            self.standby = Some(self.setup.start(&data, None));
        }
    }

    /// The standby gets only some of its rounds, and so falls behind.
    pub(super) fn follow(&mut self) {
        if let Some(mut standby) = self.standby.take_if(|_| self.chance.one_in(2)) {
            standby.copy();
            self.standby = Some(self.unsealed(standby));
        }
    }

    pub(super) fn promote(&mut self) {
        let Some(mut standby) = self.standby.take() else {
            return;
        };
        let journal_of = |server: &Running| {
            server
                .server
                .backups
                .journal_status()
                .and_then(|status| status.name)
        };
        let is_following = self.is_healthy() && journal_of(&standby) == journal_of(self.main());
        let state = self.target();
        if is_following {
            self.set_target(TargetState::Slow);
        }
        let mut promoted = standby.ask(request::Promote { force: false });
        if standby.reports(Condition::Sealed) {
            standby = self.unsealed(standby);
            promoted = standby.ask(request::Promote { force: false });
        }
        self.set_target(state);
        if let Err(refusal) = promoted {
            let has_cause = !is_following || refusal.contains("started without its end");
            assert!(has_cause && refusal.contains("--force"), "{refusal}");
            standby.ask(request::Promote { force: true }).unwrap();
            self.outcomes.push("forced");
        } else if is_following {
            assert!(!self.create_key(), "the former main server accepts a key");
            self.outcomes.push("promoted");
        } else {
            self.outcomes.push("promoted in another history");
        }
        self.ledger.lose_disk();
        self.main = Some(standby);
        self.resume();
    }

    pub(super) fn form_cluster(&mut self) {
        let data = self.main().data();
        self.main.take().unwrap().stop();
        let (shared, file) = (
            MemoryShared::default(),
            NodeFile::first(&self.setup.env, String::new()),
        );
        with_store(&data, async |store| {
            transfer::upload(store, &shared, &file.history)
                .await
                .unwrap();
            note_move(&data, store, false).await.unwrap();
        });
        self.main = Some(self.setup.start(&data, Some(node_options(shared, file))));
        assert!(self.create_key(), "a new cluster refuses a key");
    }

    pub(super) fn lose_cluster(&mut self) {
        self.copy();
        if !self.is_healthy() {
            return;
        }
        self.form_cluster();
        // A follower has the same rows as its leader had at some moment.
        let survivor = self.duplicate_main();
        self.ordinary_calls();
        with_store(&survivor, async |store| {
            note_move(&survivor, store, true).await.unwrap()
        });
        NodeFile::remove(&survivor).unwrap();
        self.replace_main(&survivor);
        self.outcomes.push("left etcd");
    }

    /// The new disk has no evidence, so the server must be current before, and copy its store again.
    pub(super) fn replace_target(&mut self) {
        self.recover();
        self.copy_target();
        self.empty_target();
        if self.chance.one_in(2) {
            let data = self.main().data();
            self.start(&data);
            assert!(
                !self.may(Activity::Destroy),
                "a store that nothing confirms may destroy keys"
            );
            self.resume();
        }
        self.copy();
        assert!(
            self.is_healthy(),
            "a new backup disk has restricted the server"
        );
    }

    /// The server reports the damage and bridges it, and the operator deletes the file.
    pub(super) fn damage_file(&mut self) {
        self.recover();
        self.copy();
        let file = self.damage_last_file();
        self.ordinary_calls();
        for _ in 0..2 {
            self.clock.run(Duration::from_mins(10));
            self.main().read_back();
            self.copy();
        }
        assert!(
            self.main().reports(Condition::BackupDamaged)
                && self.restore(Until::End, false).is_ok(),
            "the damage was not reported and bridged"
        );
        fs::remove_file(file).unwrap();
        self.outcomes.push("bridged");
    }

    pub(super) fn copy_target(&mut self) -> PathBuf {
        let copy = self.root.path().join("elsewhere");
        copy_tree(&self.setup.target, &copy);
        copy
    }

    pub(super) fn lose_site(&mut self) {
        let copy = self.copy_target();
        copy_tree(&copy, &self.setup.target);
        self.lose_disk();
    }

    fn empty_target(&self) {
        fs::remove_dir_all(&self.setup.target).unwrap();
        fs::create_dir(&self.setup.target).unwrap();
    }

    /// Empties the last file of the server's journal, and returns its path.
    fn damage_last_file(&mut self) -> PathBuf {
        let status = self.main().server.backups.journal_status().unwrap();
        let name = format!(
            "{}/{:012}.journal",
            status.name.unwrap(),
            status.file.unwrap()
        );
        let file = self.setup.target.join(name);
        fs::write(&file, []).unwrap();
        file
    }

    pub(super) fn is_healthy(&mut self) -> bool {
        self.target() == TargetState::Working
            && self.may(Activity::Destroy)
            && !self.main().reports(Condition::JournalFailing)
    }

    /// Ends with a new key, which only an intent of the last file may have.
    pub(super) fn ordinary_calls(&mut self) {
        if self.chance.one_in(2) {
            self.disable_key();
            self.copy();
        }
        self.create_key();
    }

    fn restore_end(&mut self) -> Option<PathBuf> {
        let restored = self.restore(Until::End, false);
        assert!(
            restored.is_ok() || !self.is_healthy(),
            "a healthy journal does not restore: {restored:?}"
        );
        restored.ok()
    }

    fn replace_main(&mut self, data: &Path) {
        self.ledger.lose_disk();
        let home = self.main.take().map(|main| main.data());
        for original in &self.originals {
            let _gone = fs::remove_file(original.join(SEAL_FILE));
        }
        // The snapshot of a disk keeps the folder's identity, and a copy of its files does not.
        let Some(home) = home.filter(|_| self.chance.one_in(2)) else {
            return self.start(data);
        };
        let aside = self.new_folder();
        fs::create_dir(&aside).unwrap();
        for (from, to) in [(&*home, &*aside), (data, &*home)] {
            for entry in Vec::from_iter(fs::read_dir(from).unwrap().map(Result::unwrap)) {
                fs::rename(entry.path(), to.join(entry.file_name())).unwrap();
            }
        }
        self.start(&home);
    }

    pub(super) fn duplicate_main(&mut self) -> PathBuf {
        let main = self.main();
        let (data, core) = (main.data(), main.server.core().unwrap());
        // A real snapshot is atomic. This one waits until the store's thread rests.
        main.run(core.records.progress()).unwrap();
        self.originals.push(data.clone());
        self.duplicate(&data)
    }

    fn unsealed(&self, standby: Running) -> Running {
        if !standby.reports(Condition::Sealed) {
            return standby;
        }
        let data = standby.data();
        drop(standby);
        self.setup.start(&data, None)
    }
}

fn with_store(data: &Path, work: impl AsyncFnOnce(&Sqlite)) {
    let folder = Folder::open(data, Kind::Server).unwrap();
    let store = Sqlite::open(&folder, SqliteOptions::default()).unwrap();
    runtime().block_on(work(&store));
}

fn node_options(shared: MemoryShared, file: NodeFile) -> NodeOptions {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    NodeOptions {
        file,
        name: "a".to_owned(),
        address: listener.local_addr().unwrap().to_string(),
        zone: None,
        lease: Duration::from_secs(10),
        serves_without_store: false,
        copies_audit_log: false,
        boot_id: None,
        listener,
        shared: Arc::new(shared),
        settings: Box::new(BTreeMap::new),
        handlers: Handlers::default(),
    }
}
