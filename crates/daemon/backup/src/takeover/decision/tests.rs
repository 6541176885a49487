//! Checks the invariants of each decision for all inputs, with up to three rivals.

use super::*;

const PROVENANCES: [Provenance; 4] = [
    Provenance::Same,
    Provenance::Rebooted,
    Provenance::Moved,
    Provenance::Copied,
];
const ORIGINALS: [Original; 3] = [Original::Unasked, Original::Silent, Original::Running];

fn all_rivals() -> Vec<Vec<Rival>> {
    use Rows::*;
    let others = [Kin::LaterBranch, Kin::Other];
    let mut lists = vec![Vec::new()];
    for kins in [&[Kin::Own][..], &others, &others] {
        for list in lists.clone() {
            for rows in [Unexamined, Unreadable, Equal, Diverged, Ahead, AheadOfAll] {
                lists.extend(
                    kins.iter()
                        .map(|&kin| [&list[..], &[Rival { kin, rows }]].concat()),
                );
            }
        }
    }
    lists
}

/// Checks `conclusion` wherever `premise` holds, which it must somewhere.
fn check(premise: impl Fn(&Facts, Outcome) -> bool, conclusion: impl Fn(&Facts, Outcome) -> bool) {
    use LastFile::*;
    let mut cases = 0;
    for rivals in all_rivals() {
        for last_file in [Absent, Lost, Known, Uncommitted, Matched, Foreign, Retaken] {
            for role in [Role::Newcomer, Role::Writer] {
                for (provenance, has_end) in PROVENANCES
                    .into_iter()
                    .flat_map(|one| [(one, true), (one, false)])
                {
                    let facts = Facts {
                        role,
                        provenance,
                        last_file,
                        has_end,
                        is_outdated: Some(false),
                        rivals: rivals.clone(),
                    };
                    let outcome = compare(&facts);
                    if premise(&facts, outcome) {
                        assert!(conclusion(&facts, outcome), "{facts:?}: {outcome:?}");
                        cases += 1;
                    }
                }
            }
        }
    }
    assert!(cases > 0);
}

#[test]
fn a_catch_up_discards_nothing_and_never_concerns_a_writer() {
    check(
        |_, outcome| matches!(outcome, Outcome::CatchUp(..)),
        |facts, outcome| {
            let is_source = |(index, rival): (usize, &Rival)| match (rival.rows, rival.kin) {
                (Rows::AheadOfAll, _) => outcome == Outcome::CatchUp(index, HoldCause::CaughtUp),
                (Rows::Ahead, Kin::Own) => outcome == Outcome::CatchUp(index, HoldCause::Forked),
                _ => false,
            };
            facts.role == Role::Newcomer && facts.rivals.iter().enumerate().any(is_source)
        },
    );
}

#[test]
fn no_server_writes_over_a_change_in_its_journal() {
    check(
        |facts, outcome| {
            matches!(outcome, Outcome::Current | Outcome::Retake)
                && !matches!(facts.last_file, LastFile::Known | LastFile::Lost)
        },
        |facts, _| {
            facts
                .rivals
                .iter()
                .all(|rival| rival.kin != Kin::Own || rival.rows == Rows::Equal)
        },
    );
}

#[test]
fn an_original_at_its_end_ignores_resumed_and_moved_copies() {
    check(
        |facts, _| {
            facts.last_file == LastFile::Known
                && facts.has_end
                && facts.provenance <= Provenance::Rebooted
                && facts.rivals.iter().all(|rival| rival.kin == Kin::Other)
        },
        |_, outcome| outcome == Outcome::Current,
    );
}

#[test]
fn any_other_newcomer_is_stopped_by_a_change_that_it_lacks() {
    check(
        |facts, outcome| {
            (outcome, facts.role) == (Outcome::Current, Role::Newcomer)
                && (!facts.has_end
                    || facts.provenance >= Provenance::Moved
                    || facts
                        .rivals
                        .iter()
                        .any(|rival| rival.kin == Kin::LaterBranch))
        },
        |facts, _| {
            facts.rivals.iter().all(|rival| {
                matches!(
                    (rival.rows, rival.kin),
                    (Rows::Equal, _) | (Rows::Unreadable, Kin::Other)
                )
            })
        },
    );
}

#[test]
fn only_a_writer_takes_a_journal_back_and_only_once() {
    check(
        |facts, outcome| {
            matches!(facts.last_file, LastFile::Foreign | LastFile::Retaken)
                && matches!(outcome, Outcome::Current | Outcome::Retake)
        },
        |facts, outcome| {
            (facts.role, facts.last_file, outcome)
                == (Role::Writer, LastFile::Foreign, Outcome::Retake)
        },
    );
}

#[test]
fn one_examination_is_enough() {
    check(
        |_, outcome| outcome == Outcome::Examine,
        |facts, _| {
            facts.rivals.iter().any(|rival| {
                rival.rows == Rows::Unexamined && facts.role.is_concerned_by(rival.kin)
            })
        },
    );
}

/// Checks `invariant` for every request about rivals that differ from the store.
fn check_resume(invariant: impl Fn(&Request, Choice) -> bool) {
    use HoldCause::*;
    let chosen = Chosen {
        is_end: true,
        newest: [0; 8],
    };
    let holds = [chosen, CaughtUp, Behind, Forked, Following].map(Some);
    let differs =
        |rival: &Rival| matches!(rival.rows, Rows::Diverged | Rows::Ahead | Rows::AheadOfAll);
    for rivals in all_rivals().iter().filter(|all| all.iter().all(differs)) {
        for complete in (0..rivals.len()).map(Some).chain([None]) {
            for hold in holds.into_iter().chain([None]) {
                for keep in [None, Some(Side::Store), Some(Side::Journal)] {
                    for flags in 0..4 {
                        let request = Request {
                            keep,
                            hold,
                            is_node: flags & 1 != 0,
                            has_other_history: flags & 2 != 0,
                            rivals: rivals.clone(),
                            complete,
                        };
                        let choice = resume(&request);
                        assert!(invariant(&request, choice), "{request:?}: {choice:?}");
                    }
                }
            }
        }
    }
}

#[test]
fn without_a_chosen_side_resuming_discards_no_change() {
    check_resume(|request, choice| match choice {
        _ if request.keep.is_some() => true,
        Choice::KeepStore => request.rivals.is_empty() && !request.has_other_history,
        Choice::Follow(index) => {
            request.rivals[index].rows != Rows::Diverged
                && !matches!(request.hold, None | Some(HoldCause::Forked))
        }
        Choice::Adopt(_) => false,
        Choice::Refuse(_) => !request.rivals.is_empty() || request.has_other_history,
    });
}

#[test]
fn resuming_keeps_the_chosen_side_or_refuses() {
    check_resume(|request, choice| match (request.keep, choice) {
        (Some(Side::Store), _) => choice == Choice::KeepStore,
        (Some(Side::Journal), Choice::KeepStore) => request.rivals.is_empty(),
        (Some(Side::Journal), Choice::Refuse(refusal)) => {
            matches!(refusal, Refusal::Node | Refusal::Several)
        }
        _ => true,
    });
}

#[test]
fn other_histories_are_discarded_only_for_one_that_has_their_changes() {
    check_resume(|request, choice| match choice {
        Choice::Adopt(index) => {
            request.complete == Some(index) || request.rivals[index].rows == Rows::AheadOfAll
        }
        _ => true,
    });
}

#[test]
fn a_node_never_replaces_its_rows() {
    check_resume(|request, choice| {
        !request.is_node || matches!(choice, Choice::KeepStore | Choice::Refuse(_))
    });
}

#[test]
fn only_the_original_continues_a_journal_and_only_from_its_end() {
    for provenance in PROVENANCES {
        for original in ORIGINALS {
            let is_alone = provenance == Provenance::Same || original == Original::Silent;
            let is_moved = provenance >= Provenance::Moved;
            let found = start(provenance, End::Found, original);
            assert_eq!(found == Start::Continue, is_alone && !is_moved);
            assert_eq!(found == Start::Move, is_alone && is_moved);
            assert_eq!(
                found == Start::Ask,
                !is_alone && original == Original::Unasked
            );
            let settled = start(provenance, End::Settled, original);
            assert_eq!(settled == Start::Continue, !is_moved);
            assert_eq!(settled == Start::Move, is_moved);
            assert_eq!(start(provenance, End::Missing, original), Start::Branch);
            let ahead = start(provenance, End::FormerAhead, original);
            assert!(matches!(
                (is_moved, ahead),
                (true, Start::Hold(_)) | (false, Start::Return)
            ));
        }
    }
}

#[test]
fn a_history_becomes_live_only_if_it_is_the_newest_and_no_copy_and_nobody_answers() {
    let [live, copy, contested] = [Standing::Live, Standing::Copy, Standing::Contested].map(Some);
    for (is_copy, is_replaced, expected) in [
        (false, false, [None, live, copy]),
        (false, true, [contested; 3]),
        (true, false, [copy; 3]),
        (true, true, [copy; 3]),
    ] {
        let found = ORIGINALS.map(|original| enter(is_copy, is_replaced, original));
        assert_eq!(found, expected);
    }
}

#[test]
fn an_outdated_store_serves_only_after_it_has_caught_up() {
    let outdated = |facts: &Facts, is_outdated| {
        compare(&Facts {
            is_outdated,
            ..facts.clone()
        })
    };
    check(
        |_, outcome| {
            matches!(
                outcome,
                Outcome::Current | Outcome::Hold(_) | Outcome::CatchUp(_, HoldCause::Forked)
            )
        },
        |facts, outcome| {
            let expected = match outcome {
                Outcome::CatchUp(own, _) => Outcome::CatchUp(own, HoldCause::Behind),
                _ => Outcome::Hold(HoldCause::Behind),
            };
            outdated(facts, None) == Outcome::Examine && outdated(facts, Some(true)) == expected
        },
    );
}
