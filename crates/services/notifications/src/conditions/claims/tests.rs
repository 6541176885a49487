use super::*;

struct Cluster {
    nodes: [Claims; 2],
    second: u64,
}

impl Cluster {
    /// Runs `count` rounds of the nodes that are `alive`, which all see the same occurrence.
    /// Returns their last roles.
    fn run(&mut self, count: u64, alive: &[NodeId], waiting: &[Condition]) -> Vec<Role> {
        let (findings, mut roles) = ([Condition::CaExpired.found("c", "n")], Vec::new());
        for _ in 0..count {
            self.second += 1;
            let now = Instant(Duration::from_secs(self.second));
            let index = |id: &NodeId| usize::from(*id == 2);
            roles.clear();
            for id in alive {
                let others = alive.iter().filter(|other| *other != id);
                let replies = others
                    .map(|other| {
                        (
                            *other,
                            (now, locked(&self.nodes[index(other)].report).clone()),
                        )
                    })
                    .collect();
                self.nodes[index(id)].replies = replies;
                roles.push(self.nodes[index(id)].decide(now, &findings, waiting, Some(*id))[0].1);
            }
        }
        roles
    }
}

#[test]
fn one_node_reports_a_shared_occurrence_and_its_successor_repeats_only_what_was_not_delivered() {
    for (waiting, successor) in [
        (&[][..], Role::Inherited),
        (&[Condition::CaExpired], Role::Own),
    ] {
        let mut cluster = Cluster {
            nodes: Default::default(),
            second: 0,
        };
        assert_eq!(
            cluster.run(2, &[1, 2], waiting),
            [Role::Unclaimed, Role::Unclaimed]
        );
        assert_eq!(cluster.run(5, &[1, 2], waiting), [Role::Own, Role::Foreign]);
        assert_eq!(cluster.run(1, &[2], waiting), [successor]);
        cluster.nodes[0] = Claims::default();
        assert_eq!(cluster.run(5, &[1, 2], waiting), [Role::Foreign, successor]);
    }
}

#[test]
fn each_node_reports_a_condition_that_is_about_itself() {
    let findings = [Condition::DiskFull.found("c", "n")];
    let elsewhere = Vec::from_iter(
        occurrences(&findings)
            .into_iter()
            .map(|it| (it, Stage::Delivered)),
    );
    let (mut claims, at) = (Claims::default(), |second| {
        Instant(Duration::from_secs(second))
    });
    claims.replies.insert(1, (at(0), elsewhere));
    claims.decide(at(0), &findings, &[], Some(2));
    assert_eq!(
        claims.decide(at(3), &findings, &[], Some(2))[0].1,
        Role::Own
    );
    assert_eq!(*locked(&claims.report), []);
    // Another node's full disk does not keep this one's alert open.
    assert_eq!(claims.decide(at(4), &[], &[], Some(2)), []);
}

#[test]
fn a_node_keeps_its_condition_until_another_has_claimed_it() {
    let mut cluster = Cluster {
        nodes: Default::default(),
        second: 0,
    };
    assert_eq!(cluster.run(5, &[1, 2], &[]), [Role::Own, Role::Foreign]);
    let (now, [first, _]) = (Instant(Duration::from_secs(6)), &mut cluster.nodes);
    assert_eq!(first.decide(now, &[], &[], Some(1))[0].1, Role::Unclaimed);
}
