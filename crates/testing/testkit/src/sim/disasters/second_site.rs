//! A standby that serves beside all disasters. Whenever it answers, it must keep every revocation
//! that is older than the age that it states.

use std::time::Duration;

use serde_json::json;
use strongroom_admin::socket::request;
use strongroom_backup::journal::Until;
use strongroom_base::Clock;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::storage::following::ServingOptions;
use strongroom_health::Condition;

use super::server::{DAY, Running};
use super::target::TargetState;
use super::world::World;

/// The steps that pass a day keep it serving, and those that pass a waiting period do not.
const MAX_AGE: Duration = DAY.saturating_mul(3);
/// The upload of a report runs on a thread of its own.
const ROUNDS_MAX: usize = 200;

impl World {
    /// Sets one up as the guide says, and waits until the main site has acknowledged it.
    pub(super) fn create_second_site(&mut self) {
        let Ok(data) = self.restore(Until::End, true) else {
            return;
        };
        let journal = self.main().server.backups.journal_status();
        self.setup.serving = Some(ServingOptions {
            name: "second".to_owned(),
            main_site: "first".to_owned(),
            max_age: MAX_AGE,
            follow: journal.and_then(|status| status.name),
        });
        let mut site = self.setup.start(&data, None);
        self.setup.serving = None;
        for _ in 0..ROUNDS_MAX {
            site.copy();
            if serves(&site) {
                self.second_site = Some(site);
                return;
            }
            self.main().read_reports();
            self.copy();
        }
        panic!("a new standby does not serve: {:?}", site.server.health());
    }

    /// The former server asks for no clients while it cannot know of the promotion, and answers none
    /// once it can.
    pub(super) fn return_former_site(&mut self) {
        self.recover();
        self.copy();
        self.create_second_site();
        let (former, mut site) = (self.main().data(), self.second_site.take().unwrap());
        self.main = None;
        site.ask(request::Promote { force: false }).unwrap();
        self.main = Some(site);
        self.resume();
        self.disable_key();

        let is_unmounted = self.chance.one_in(2);
        if is_unmounted {
            self.set_target(TargetState::Down);
        }
        let mut former = self.setup.start(&former, None);
        if is_unmounted {
            former.copy();
            let obstacle = former.server.restriction(Activity::BeReady);
            assert_eq!(obstacle, Some(Restriction::MayBeSuperseded));
            self.set_target(TargetState::Working);
            former.copy();
        }
        let refusal = former.call(&self.signer, "ListKeys", &json!({}));
        assert_eq!(
            refusal.unwrap_err()["__type"],
            "ServiceUnavailableException"
        );
        assert!(former.reports(Condition::Superseded));
        self.outcomes.push("former site returned");
    }

    /// Replaces one that has stopped, once the main site is healthy again.
    pub(super) fn repair_second_site(&mut self) {
        if self.second_site.as_ref().is_some_and(|site| !serves(site)) && self.is_healthy() {
            self.create_second_site();
        }
    }

    /// It gets only some of its rounds, as behind a failing link.
    pub(super) fn check_second_site(&mut self) {
        let Some(site) = &mut self.second_site else {
            return;
        };
        if self.chance.one_in(2) {
            site.copy();
        }
        if !serves(site) {
            let is_explained = [Condition::StandbyStale, Condition::Sealed]
                .into_iter()
                .any(|condition| site.reports(condition));
            assert!(is_explained, "a standby has stopped without a condition");
            self.outcomes.push("second site stopped");
            return;
        }
        let status = site.server.backups.journal_status().unwrap();
        let age = Duration::from_secs_f64(status.lag_seconds.unwrap());
        assert!(age <= MAX_AGE, "a standby serves at the age {age:?}");
        // No worker runs during a call, so the read that it would wait for fails.
        let following = site.server.backups.following().unwrap();
        following.note_running();
        following.begin_read();
        following.stop_waiting();
        let now = self.clock.now();
        let is_due = |time| now.since(time) > age + Duration::from_millis(1);
        for (promise, time) in self.ledger.revocations() {
            match (promise.holds(site, &self.signer), is_due(time)) {
                (true, true) => self.outcomes.push("second site denied"),
                (false, true) => panic!("a standby of the age {age:?} breaks {promise:?}"),
                (false, false) => self.outcomes.push("second site lagged"),
                (true, false) => {}
            }
        }
    }
}

fn serves(site: &Running) -> bool {
    site.server.restriction(Activity::Serve).is_none()
}
