use serde_json::Value;
use strongroom_core::unsealed::BodyTemplate;

use Role::{Foreign, Inherited, Own};
use State::{Began, Continues, Ended};

use super::*;
use crate::template::Template;

/// The second of an observation, since when it is complete, its causes, and the expected message.
type Step = (
    u64,
    Option<u64>,
    &'static [(&'static str, Role)],
    Option<State>,
);

const A: &[(&str, Role)] = &[("a", Own)];

fn view(name: &str, complete_since: Option<u64>, causes: &[(&str, Role)]) -> View {
    let sighting = |(cause, role): &(&str, Role)| Sighting {
        name: name.into(),
        cause: (*cause).into(),
        next_step: "n".into(),
        role: *role,
    };
    View {
        sightings: causes.iter().map(sighting).collect(),
        origin: origin("main", "a"),
        complete_since: complete_since.map(at),
    }
}

fn origin(site: &str, node: &str) -> Origin {
    Origin {
        site: Some(site.into()),
        node: Some(node.into()),
    }
}

/// Returns the identity of the last queued message in PagerDuty and in Alertmanager.
fn identities(tracker: &Tracker) -> [Value; 2] {
    let topic = format!("arn:aws:sns:us-east-1:111122223333:{}", "t".repeat(256));
    let notification = tracker
        .queue
        .last()
        .unwrap()
        .notification(&topic, None, &Target::default());
    [("pagerduty", "/dedup_key"), ("alertmanager", "/0/labels")].map(|(name, identity)| {
        let mut token = Some(strongroom_base::Secret::new("t".to_owned()));
        let template = Template::parse(name, &mut token).unwrap();
        let body = template.render(&notification, "today's site", UnixMillis(0));
        let body: Value = serde_json::from_str(&body).unwrap();
        body.pointer(identity).unwrap().clone()
    })
}

fn begun(name: &str, origin: Origin) -> Tracker {
    let (mut tracker, view) = (Tracker::default(), view(name, None, A));
    tracker.update(&Env::system(), &View { origin, ..view }, None);
    tracker
}

fn at(second: u64) -> Instant {
    Instant(Duration::from_secs(second))
}

fn check(tracker: &mut Tracker, name: &str, steps: &[Step]) {
    for (second, complete_since, causes, expected) in steps {
        let decisions = tracker.decide(at(*second), &view(name, *complete_since, causes));
        let states = Vec::from_iter(decisions.iter().map(|(_, state, ..)| *state));
        assert_eq!(states, Vec::from_iter(*expected), "{name} at {second}");
    }
}

#[test]
fn a_condition_begins_once_and_ends_once_and_only_a_critical_one_is_repeated() {
    for (name, reminder) in [("disk_full", Some(Continues)), ("backup_failed", None)] {
        let steps = [
            (10, Some(0), A, Some(Began)),
            (3609, Some(0), A, None),
            (3610, Some(0), A, reminder),
            (3611, Some(0), &[], None),
            (3612, Some(0), A, None),
            (3615, Some(0), &[], Some(Ended)),
            (3616, Some(0), &[], None),
        ];
        check(&mut Tracker::default(), name, &steps);
    }
}

#[test]
fn further_causes_wait_for_a_minute_and_a_changed_cause_ends_nothing() {
    let steps: [Step; 4] = [
        (10, Some(0), A, Some(Began)),
        (20, Some(0), &[("b", Own)], None),
        (70, Some(0), &[("b", Own)], Some(Began)),
        (140, Some(0), &[("b", Own)], None),
    ];
    check(&mut Tracker::default(), "ca_expiring", &steps);
}

#[test]
fn neither_a_restart_nor_a_sealed_server_ends_or_repeats_a_condition() {
    let mut tracker = Tracker::default();
    check(
        &mut tracker,
        "backup_failed",
        &[(10, Some(0), A, Some(Began))],
    );
    let saved = serde_json::to_string(&tracker).unwrap();
    assert_eq!(
        saved,
        r#"{"open":{"backup_failed":{"causes":["a"],"origin":{"site":"main","node":null}}},"queue":[]}"#
    );
    for (causes, expected) in [(A, None), (&[], Some(Ended))] {
        let steps: [Step; 3] = [
            (1000, None, &[], None),
            (1089, Some(1000), &[], None),
            (1090, Some(1000), causes, expected),
        ];
        check(
            &mut serde_json::from_str(&saved).unwrap(),
            "backup_failed",
            &steps,
        );
    }
    check(
        &mut Tracker::default(),
        "sealed",
        &[(10, None, A, Some(Began)), (13, Some(11), &[], Some(Ended))],
    );
}

#[test]
fn the_last_node_that_sees_a_condition_reports_its_end() {
    let first: [Step; 3] = [
        (10, Some(0), A, Some(Began)),
        (11, Some(0), &[("a", Foreign)], None),
        (99, Some(0), &[], None),
    ];
    check(&mut Tracker::default(), "disk_full", &first);
    let last: [Step; 2] = [
        (12, Some(0), &[("a", Inherited)], None),
        (99, Some(0), &[], Some(Ended)),
    ];
    check(&mut Tracker::default(), "disk_full", &last);
}

#[test]
fn an_alert_belongs_to_its_site_and_to_its_node_if_it_is_about_one() {
    for (name, other, is_same) in [
        ("sealed", origin("main", "a"), true),
        ("sealed", origin("main", "b"), false),
        ("sealed", origin("second", "a"), false),
        ("etcd_unavailable", origin("main", "b"), false),
        ("backup_failed", origin("main", "b"), true),
        ("backup_failed", origin("second", "a"), false),
    ] {
        let own = identities(&begun(name, origin("main", "a")));
        for (own, other) in own.iter().zip(&identities(&begun(name, other))) {
            assert_eq!(own == other, is_same, "{own} and {other}");
        }
    }
}

#[test]
fn an_alert_ends_under_the_identity_of_its_beginning() {
    let former = begun("sealed", origin("former", "z"));
    // Version 0.7.0 saved and sent no origin.
    let released = r#"{"open":{"sealed":{"causes":["a"]}},"queue":[]}"#.to_owned();
    for (saved, began) in [
        (serde_json::to_string(&former).unwrap(), former),
        (released, begun("sealed", Origin::default())),
    ] {
        let mut tracker: Tracker = serde_json::from_str(&saved).unwrap();
        tracker.update(&Env::system(), &view("sealed", None, &[]), None);
        assert_eq!(tracker.queue.last().unwrap().state, Ended);
        assert_eq!(identities(&tracker), identities(&began));
    }
}

#[test]
fn an_alert_of_another_origin_gets_a_successor_and_ends_with_its_condition() {
    let (former, present) = (Origin::default(), origin("main", "a").of("backup_failed"));
    let released = r#"{"open":{"backup_failed":{"causes":["a"]}},"queue":[]}"#;
    let began = vec![(Began, present.clone())];
    let cases = [
        (A, began, vec![(Ended, former.clone()), (Ended, present)]),
        // The node that has taken the condition over does not know the former alert.
        (&[("a", Foreign)], vec![], vec![(Ended, former)]),
    ];
    for (causes, beginnings, ends) in cases {
        let mut tracker: Tracker = serde_json::from_str(released).unwrap();
        let mut step = |second, causes| {
            tracker = serde_json::from_str(&serde_json::to_string(&tracker).unwrap()).unwrap();
            let decisions = tracker.decide(at(second), &view("backup_failed", Some(0), causes));
            let told = decisions.into_iter();
            Vec::from_iter(told.map(|(_, state, origin, ..)| (state, origin)))
        };
        assert_eq!(step(100, causes), beginnings);
        assert_eq!(step(200, causes), []);
        assert_eq!(step(300, &[]), ends);
        assert_eq!(step(400, &[]), []);
    }
}

#[test]
fn a_flapping_condition_stays_open() {
    let steps: [Step; 8] = [
        (10, Some(0), A, Some(Began)),
        (20, Some(0), &[], Some(Ended)),
        (30, Some(0), A, Some(Began)),
        (40, Some(0), &[], Some(Ended)),
        (50, Some(0), A, Some(Began)),
        (60, Some(0), &[], None),
        (70, Some(0), A, None),
        (670, Some(0), &[], Some(Ended)),
    ];
    check(&mut Tracker::default(), "no_leader", &steps);
}

#[test]
fn the_queue_keeps_the_newest_messages_of_a_condition() {
    let (mut tracker, env) = (Tracker::default(), Env::system());
    for _ in 0..3 * WAITING_MAX {
        tracker.open.clear();
        tracker.update(&env, &view("disk_full", None, A), None);
    }
    tracker.update(&env, &view("sealed", None, A), None);
    assert_eq!(tracker.queue.len(), WAITING_MAX + 1);
}

#[test]
fn an_outage_of_etcd_ends_with_the_first_complete_observations_and_ends_nothing_else() {
    for (name, expected) in [("etcd_unavailable", Some(Ended)), ("backup_overdue", None)] {
        let steps: [Step; 3] = [
            (10, None, A, Some(Began)),
            (500, None, &[], None),
            (503, Some(501), &[], expected),
        ];
        check(&mut Tracker::default(), name, &steps);
    }
}

#[test]
fn only_what_a_server_reports_and_sees_is_repeated() {
    let (env, name) = (Env::system(), "backup_failed");
    let mut tracker = begun(name, origin("main", "a"));
    let began = tracker.queue.remove(0);
    let check_rounds = |tracker: &mut Tracker, steps: &[Step]| {
        for (second, complete_since, causes, expected) in steps {
            tracker.repeat(&env, at(*second), &view(name, *complete_since, causes));
            let sent = Vec::from_iter(std::iter::from_fn(|| {
                let change = tracker.next()?.clone();
                tracker.remove(&change.id);
                Some(change.state)
            }));
            assert_eq!(sent, Vec::from_iter(*expected), "at {second}");
        }
    };
    let while_open: [Step; 6] = [
        (0, Some(0), A, None),
        (30, Some(0), A, Some(Began)),
        (59, Some(0), A, None),
        (60, None, &[], None),
        (90, Some(90), &[("a", Foreign)], None),
        (120, Some(90), &[("a", Inherited)], Some(Began)),
    ];
    check_rounds(&mut tracker, &while_open);
    // A repetition that waits for its receiver does not outlast its condition.
    tracker.repeat(&env, at(150), &view(name, Some(90), A));
    assert!(tracker.next().is_some());
    check_rounds(&mut tracker, &[(151, None, &[], None)]);

    let end = Change {
        state: Ended,
        ..began
    };
    tracker.queue.push(end.clone());
    let after_end: [Step; 5] = [
        (152, Some(152), &[], Some(Ended)),
        (180, Some(152), &[], Some(Ended)),
        (210, None, &[], None),
        (440, Some(440), &[], Some(Ended)),
        (470, Some(440), &[], None),
    ];
    check_rounds(&mut tracker, &after_end);
    tracker.queue.push(end);
    let returning: [Step; 3] = [
        (471, Some(440), &[], Some(Ended)),
        (472, Some(440), &[("a", Foreign)], None),
        (500, Some(440), &[], None),
    ];
    check_rounds(&mut tracker, &returning);
}
