//! The machines, the target and the ledger of one history, and the invariants between its steps.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_admin::socket::reply::Account;
use strongroom_admin::socket::request;
use strongroom_base::{Clock, Env};
use strongroom_core::restriction::Activity;
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_core::unsealed::Machine;
use strongroom_health::Condition;
use strongroom_store::make_folder;
use tempfile::TempDir;

use super::Step;
use super::ledger::{Ledger, Promise};
use super::server::{Running, Setup};
use super::target::TargetState;
use crate::model::Signer;
use crate::sim::chance::{Chance, Seeded};
use crate::sim::clock::SimClock;
use crate::sim::machine::{START, folder};

/// Long enough for the writer to copy changes, and to check its journal.
pub(super) const ROUND_TIME: Duration = Duration::from_secs(3);

/// The `keep` of `setup`, the package and the Helm chart.
pub const PACKAGED_KEEP: usize = 7;

pub(super) struct World {
    /// Absent only within a step.
    pub(super) main: Option<Running>,
    pub(super) standby: Option<Running>,
    pub(super) second_site: Option<Running>,
    pub(super) setup: Setup,
    pub(super) clock: Arc<SimClock>,
    /// Decides the details of the present step.
    pub(super) chance: Chance,
    pub(super) signer: Signer,
    pub(super) ledger: Ledger,
    /// The keys that encrypt.
    pub(super) keys: Vec<String>,
    /// The keys whose deletion was scheduled.
    pub(super) doomed: Vec<String>,
    pub(super) snapshots: Vec<PathBuf>,
    /// The data folders of the main server that were copied.
    pub(super) originals: Vec<PathBuf>,
    pub(super) outcomes: Vec<&'static str>,
    seed: Chance,
    folders: usize,
    pub(super) root: TempDir,
}

impl World {
    /// Returns a healthy server with a key, a pending deletion and a snapshot.
    pub(super) fn new(seed: u64) -> Self {
        let (root, chance, clock) = (folder(), Chance::new(seed), Arc::new(SimClock::new(START)));
        let mut setup = Setup {
            env: Env {
                clock: clock.clone(),
                random: Arc::new(Seeded::new(chance.apart(1))),
            },
            machine: Machine {
                id: Some(vec![1]),
                boot_id: Some(vec![1]),
            },
            serving: None,
            bystander: Arc::default(),
            target: root.path().join("target"),
            // With the packaged number, few histories last until a backup is removed.
            keep: match seed.is_multiple_of(2) {
                true => 1,
                false => PACKAGED_KEEP,
            },
            target_state: Arc::new(Mutex::new(TargetState::Working)),
            shares: BTreeMap::new(),
        };
        let data = root.path().join("first");
        setup.initialize(&data);
        let mut main = setup.start(&data, None);
        let Ok(Account {
            access_key_id,
            secret_access_key: secret,
            ..
        }) = main.ask(request::CreateAccount { id: None })
        else {
            panic!("no account was created");
        };
        let mut world = Self {
            main: Some(main),
            standby: None,
            second_site: None,
            setup,
            clock,
            chance: chance.apart(2),
            signer: Signer {
                access_key_id,
                secret,
            },
            ledger: Ledger::default(),
            keys: Vec::new(),
            doomed: Vec::new(),
            snapshots: Vec::new(),
            originals: Vec::new(),
            outcomes: Vec::new(),
            seed: chance.apart(4),
            folders: 0,
            root,
        };
        world.create_key();
        world.schedule_deletion();
        world.copy();
        world.snapshot_running();
        world
    }

    pub(super) fn take(&mut self, number: usize, step: Step) {
        self.chance = self.seed.apart(number as u64);
        self.clock.run(Duration::from_millis(100));
        match step {
            Step::CreateKey => {
                self.create_key();
            }
            Step::RotateKey => {
                self.rotate_key();
                self.store_value(number);
            }
            Step::StoreValue => {
                self.snapshots.clear();
                self.store_value(number);
            }
            Step::DisableKey => self.disable_key(),
            Step::ScheduleDeletion => self.schedule_deletion(),
            Step::CancelDeletion => self.cancel_deletion(),
            Step::ReplaceSlot => self.replace_slot(),
            Step::RotateDomain => self.rotate_domain(),
            Step::Copy => {
                self.copy();
                self.follow();
            }
            Step::BackUp => self.back_up(),
            Step::Wait => self.wait(),
            Step::Restart => self.restart(|main, _| main.stop()),
            Step::Crash => self.crash(),
            Step::Snapshot => self.snapshot(),
            Step::Revert => self.revert(),
            Step::RevertWithoutEvidence => self.revert_without_evidence(),
            Step::RevertBeforeDamage => self.revert_before_damage(),
            Step::LosePower => self.lose_power(),
            Step::Clone => self.run_clone(),
            Step::Revoke => self.revoke(number),
            Step::Stage => self.stage(),
            Step::RecoverLost => self.recover_lost(),
            Step::ChangeTarget => self.change_target(),
            Step::LoseDisk => self.lose_disk(),
            Step::RecoverUnattended => self.recover_unattended(),
            Step::LoseDiskOnHold => self.lose_disk_on_hold(),
            Step::Pause => self.pause(),
            Step::FailOneRead => self.fail_one_read(),
            Step::KillOnHold => self.kill_on_hold(),
            Step::RevertMemoryOnHold => self.revert_memory_on_hold(),
            Step::KeepStoreBesideHold => self.keep_store_beside_hold(),
            Step::ForkRecoveredCopy => self.fork_recovered_copy(),
            Step::HoldCluster => self.hold_cluster(),
            Step::Contest => self.contest(),
            Step::ResumeCloneBlindly => self.resume_clone_blindly(),
            Step::Move => self.move_machine(),
            Step::MoveFolder => self.move_folder(),
            Step::RevertMove => self.revert_move(number),
            Step::RestorePoint => self.restore_point(),
            Step::RestoreFile => self.restore_file(),
            Step::CreateStandby => self.create_standby(),
            Step::Promote => self.promote(),
            Step::LoseCluster => self.lose_cluster(),
            Step::Target(state) => self.set_target(state),
            Step::DamageFile => self.damage_file(),
            Step::ReplaceTarget => self.replace_target(),
            Step::CopyTarget => {
                self.copy_target();
            }
            Step::LoseSite => self.lose_site(),
            Step::CreateSecondSite => self.create_second_site(),
            Step::ReturnFormerSite => self.return_former_site(),
            Step::Recover => {
                self.recover();
                self.repair_second_site();
            }
        }
        self.unseal_if_needed();
        self.check_second_site();
    }

    pub(super) fn main(&mut self) -> &mut Running {
        self.main.as_mut().unwrap()
    }

    pub(super) fn may(&mut self, activity: Activity) -> bool {
        self.main().server.restriction(activity).is_none()
    }

    pub(super) fn target(&self) -> TargetState {
        *self.setup.target_state.lock().unwrap()
    }

    pub(super) fn set_target(&self, state: TargetState) {
        *self.setup.target_state.lock().unwrap() = state;
    }

    /// Lets the writer run, and believes the server if it then says that all is copied.
    pub(super) fn copy(&mut self) {
        self.clock.run(ROUND_TIME);
        self.main().copy();
        if self.unseal_if_needed() {
            self.main().copy();
        }
        let status = self.main().server.backups.journal_status();
        if status.is_some_and(|status| status.lag_seconds == Some(0.0))
            && !self.main().reports(Condition::JournalFailing)
        {
            self.ledger.set_copied();
        }
    }

    /// Notes a revocation that has just been acknowledged. While the target works, the journal has it.
    pub(super) fn add_revocation(&mut self, promise: Promise) {
        let status = self.main().server.backups.journal_status();
        let is_copied = status.is_some_and(|status| status.uncopied_revocations == 0);
        assert!(
            is_copied
                || !self.may(Activity::Lead)
                || self.main().reports(Condition::JournalFailing),
            "a revocation is not copied, and no condition says so"
        );
        self.ledger
            .add_revocation(promise, is_copied, self.clock.now());
    }

    /// A catch-up seals a server whose slot the journal has removed.
    pub(super) fn unseal_if_needed(&mut self) -> bool {
        let Some(sealed) = self.main.take_if(|main| main.server.core().is_none()) else {
            return false;
        };
        let data = sealed.data();
        drop(sealed);
        self.main = Some(self.setup.start(&data, None));
        true
    }

    /// Makes a server on `data` the main one. From its first call, it must keep every promise or report
    /// why it may not.
    pub(super) fn start(&mut self, data: &Path) {
        self.main = None;
        self.main = Some(self.setup.start(data, None));
        let broken = self.broken();
        self.copy();
        assert!(
            broken.is_empty() || self.is_operator_warned(),
            "a server that is behind serves: {broken:?}"
        );
    }

    pub(super) fn broken(&mut self) -> Vec<Promise> {
        match self.may(Activity::Serve) {
            true => self
                .ledger
                .broken(self.main.as_mut().unwrap(), &self.signer),
            false => Vec::new(),
        }
    }

    pub(super) fn hold_cause(&mut self) -> Option<HoldCause> {
        self.main().server.core()?.records.hold_cause()
    }

    pub(super) fn new_folder(&mut self) -> PathBuf {
        self.folders += 1;
        self.root.path().join(self.folders.to_string())
    }

    pub(super) fn duplicate(&mut self, data: &Path) -> PathBuf {
        let copy = self.new_folder();
        copy_tree(data, &copy);
        copy
    }

    fn is_operator_warned(&mut self) -> bool {
        let (is_down, is_chosen) = (
            self.target() == TargetState::Down,
            matches!(
                self.hold_cause(),
                Some(HoldCause::Chosen { is_end: false, .. })
            ),
        );
        self.main()
            .server
            .health()
            .iter()
            .any(|finding| match finding.condition {
                Condition::StoreForked | Condition::HistoryForked => true,
                Condition::JournalFailing => is_down,
                Condition::DeletionHeld => finding.cause.contains("a reverted snapshot"),
                Condition::RestoreHold => {
                    is_down || is_chosen || finding.cause.contains("may lack keys")
                }
                _ => false,
            })
    }
}

/// Copies as `rsync -a` does, and fails if a name has been used for two contents.
pub(super) fn copy_tree(from: &Path, to: &Path) {
    make_folder(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let (source, copy) = (entry.path(), to.join(entry.file_name()));
        if entry.file_type().unwrap().is_dir() {
            copy_tree(&source, &copy);
        } else if let Ok(earlier) = fs::read(&copy) {
            assert!(
                earlier == fs::read(&source).unwrap(),
                "the name {:?} was used twice",
                entry.file_name()
            );
        } else {
            fs::copy(source, copy).unwrap();
        }
    }
}
