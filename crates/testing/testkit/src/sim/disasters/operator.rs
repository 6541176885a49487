//! An operator who does what the server's messages say, and accepts only the losses that they list.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use strongroom_admin::socket::reply::HeldWork;
use strongroom_admin::socket::request;
use strongroom_backup::journal::{self, Request, Until};
use strongroom_backup::schedule::FolderTarget;
use strongroom_backup::takeover::{Comparison, Side};
use strongroom_base::Clock;
use strongroom_core::restriction::Activity;
use strongroom_store::{FolderDraft, Kind};

use super::target::TargetState;
use super::world::World;

const REMEDIES_MAX: usize = 8;
/// The server looks at other histories within this time.
const CHECK_TIME: Duration = Duration::from_secs(30);

impl World {
    /// Afterwards the server is healthy, and keeps every promise.
    pub(super) fn recover(&mut self) {
        self.set_target(TargetState::Working);
        for _ in 0..REMEDIES_MAX {
            self.look_around();
            let findings = self.main().server.health();
            let says = |text| {
                findings
                    .iter()
                    .any(|finding| finding.next_step.contains(text))
            };
            if says("send clients to the new server") {
                // In this world, the reverted machine was the new server.
                self.lose_disk();
            } else if says("confirm-clock") {
                let now = self.clock.now().0;
                self.main().ask(request::ConfirmClock { now }).unwrap();
            } else if says("`strongroom resume") {
                self.resume();
            } else if Activity::ALL.into_iter().all(|activity| self.may(activity)) {
                let broken = self.broken();
                assert!(
                    broken.is_empty(),
                    "lost without notice after {:?}: {broken:?}",
                    self.outcomes
                );
                assert!(self.create_key(), "a healthy server refuses a key");
                return;
            }
        }
        panic!(
            "the remedies do not help: {:?}",
            self.main().server.health()
        );
    }

    /// Lets the server notice other histories.
    pub(super) fn look_around(&mut self) {
        self.clock.run(CHECK_TIME);
        self.copy();
    }

    pub(super) fn resume(&mut self) {
        let mut choice = None;
        let mut listed = self.compare(request::ListHeldWork {});
        if let Some(refusal) = &listed.refusal {
            let offers = [
                (Side::Store, "--keep store"),
                (Side::Journal, "--keep journal"),
            ];
            let offered = Vec::from_iter(
                offers
                    .into_iter()
                    .filter(|(_, option)| refusal.contains(option)),
            );
            let (side, option) = *self.chance.pick(&offered);
            self.outcomes.push(option);
            listed = self.compare(request::ResumeKeeping {
                side,
                is_dry_run: true,
                listed_keys: None,
            });
            choice = Some(request::ResumeKeeping {
                side,
                is_dry_run: false,
                listed_keys: Some(listed.lost_keys()),
            });
        }
        for difference in &listed.differences {
            match (difference.kept, &difference.if_journal_is_kept) {
                (Some(Side::Store), _) => {
                    self.outcomes.push("losses listed");
                    self.ledger.release_listed(&difference.if_store_is_kept);
                }
                (Some(Side::Journal), Some(losses)) => self.ledger.release_listed(losses),
                (Some(Side::Journal), None) => self.outcomes.push("caught up to resume"),
                (None, _) => {}
            }
        }
        let resumed = match choice {
            Some(choice) => self.main().ask(choice),
            None => self.main().ask(request::Resume {}),
        };
        match resumed {
            Ok(HeldWork { comparison, .. }) => {
                // A catch-up can make the losses of a discarded history known.
                let discarded = comparison
                    .differences
                    .iter()
                    .filter(|found| found.kept == Some(Side::Store));
                discarded.for_each(|found| self.ledger.release_listed(&found.if_store_is_kept));
            }
            Err(refusal) => assert!(refusal.contains("`strongroom "), "no remedy: {refusal}"),
        }
        self.unseal_if_needed();
    }

    /// Returns the journal that a recovery takes by default.
    pub(super) fn live_journal(&mut self) -> Result<String, String> {
        let data = self.new_folder();
        self.fill(&data, None, Until::End, false)
    }

    /// Restores the live journal, or else the newest, into a new folder.
    pub(super) fn restore(&mut self, until: Until, is_standby: bool) -> Result<PathBuf, String> {
        let data = self.new_folder();
        let attempt = |journal: Option<&str>| self.fill(&data, journal, until, is_standby);
        attempt(None).or_else(|refusal| {
            let mut listed = refusal
                .lines()
                .filter_map(|line| line.trim().split_once("  "));
            match listed.rfind(|(_, state)| {
                !state.contains("no legible file") && !state.contains("by a copy")
            }) {
                Some((name, _)) => attempt(Some(name)),
                None => Err(refusal),
            }
        })?;
        Ok(data)
    }

    fn fill(
        &self,
        data: &Path,
        journal: Option<&str>,
        until: Until,
        is_standby: bool,
    ) -> Result<String, String> {
        let target = Arc::new(FolderTarget::new(self.setup.target.clone()));
        let request = Request {
            target,
            journal,
            until,
            is_standby,
        };
        let draft = FolderDraft::begin(data).unwrap();
        let restored =
            journal::fill(&self.setup.env, &request, &draft)?.ok_or("the target has no journal")?;
        draft.finish(Kind::Server).unwrap();
        Ok(restored.journal)
    }

    fn compare(&mut self, request: impl request::Request<Reply = HeldWork>) -> Comparison {
        self.main().ask(request).unwrap().comparison
    }
}
