//! Random histories of disasters, and one script for each rule of a takeover.

use std::collections::BTreeMap;
use std::thread;

use strongroom_testkit::sim::disasters::Step::{self, *};
use strongroom_testkit::sim::disasters::TargetState::{Down, Full, LosesReplies, Working};
use strongroom_testkit::sim::disasters::{
    PACKAGED_KEEP, history, run, tables_whose_deletions_a_revert_undoes,
};
use strongroom_testkit::sim::{History, shrink};

use crate::histories::{HISTORIES_VARIABLE, SEED_VARIABLE, STEPS_VARIABLE, number};

/// From the default seed, these reach every outcome. `cargo xtask prove` runs 20,000.
const HISTORIES: u64 = 60;
/// From any seed, these should.
const REACHING: u64 = 200;
const STEPS: usize = 20;
/// A history waits for its threads about as long as it computes.
const THREADS: usize = 3;

fn check(history: &History<Step>) -> Vec<&'static str> {
    run(history).unwrap_or_else(|failure| {
        let shortest = shrink(history, |shorter| run(shorter).is_err());
        let (seed, steps) = (history.seed, history.steps.len());
        println!("counts: histories=1 lost=0 wrong=1");
        panic!(
            "{}\nshortest: {:?}\nreplay: cargo xtask sim disasters {seed} --steps {steps} \
             --histories 1",
            failure.0, shortest.steps
        )
    })
}

/// Runs `steps` with varying details. The history begins with a snapshot.
fn check_script(steps: &[Step], expected: &[&str]) {
    check_script_with_any_of(steps, &[expected]);
}

fn check_script_with_any_of(steps: &[Step], alternatives: &[&[&str]]) {
    for seed in 0..4 {
        let outcomes = check(&History {
            seed,
            steps: steps.iter().copied().enumerate().collect(),
        });
        assert!(
            alternatives
                .iter()
                .any(|expected| outcomes.starts_with(expected)),
            "seed {seed}: {outcomes:?}"
        );
    }
}

#[test]
fn fresh_seeds_lose_nothing_unannounced() {
    let steps = number(STEPS_VARIABLE).map_or(STEPS, |steps| usize::try_from(steps).unwrap());
    let first = number(SEED_VARIABLE).unwrap_or(1);
    let count = number(HISTORIES_VARIABLE).unwrap_or(HISTORIES);
    println!("seed {first}");
    let mut reached = BTreeMap::<_, usize>::new();
    thread::scope(|scope| {
        let run_share = |share| {
            // The runner ends a test that is silent for five minutes.
            let seeds = (first..first + count)
                .skip(share)
                .step_by(THREADS)
                .inspect(|seed| {
                    if seed % 25 == 0 {
                        println!("reached history {seed}");
                    }
                });
            scope.spawn(move || Vec::from_iter(seeds.flat_map(|seed| check(&history(seed, steps)))))
        };
        for thread in Vec::from_iter((0..THREADS).map(run_share)) {
            for outcome in thread.join().unwrap() {
                *reached.entry(outcome).or_default() += 1;
            }
        }
    });
    println!("{reached:?}");
    let is_default = (first, count, steps) == (1, HISTORIES, STEPS);
    if is_default || (count >= REACHING && steps >= STEPS) {
        for outcome in [
            "--keep journal",
            "--keep store",
            "caught up to resume",
            "caught up to start",
            "cloned",
            "key deleted",
            "left etcd",
            "losses listed",
            "promoted",
            "restored",
            "slot replaced",
            "staged",
            "target changed",
            "took the target back",
            "DeleteAccessKey",
            "DeleteSecret",
            "DeleteUserPolicy",
            "PutKeyPolicy",
            "RevokeGrant",
            "UpdateAccessKey",
        ] {
            assert!(
                reached.contains_key(outcome),
                "no history has reached: {outcome}"
            );
        }
    }
    println!("counts: histories={count} lost=0 wrong=0");
}

#[test]
fn a_serving_standby_keeps_every_revocation_that_is_older_than_its_stated_age() {
    let first = number(SEED_VARIABLE).unwrap_or(1);
    let count = number(HISTORIES_VARIABLE).unwrap_or(HISTORIES).div_ceil(5);
    let outcomes = Vec::from_iter((first..first + count).flat_map(|seed| {
        let mut history = history(seed, STEPS);
        history.steps.insert(0, (STEPS, CreateSecondSite));
        check(&history)
    }));
    if first == 1 && count >= HISTORIES / 5 {
        for outcome in [
            "second site denied",
            "second site lagged",
            "second site stopped",
        ] {
            assert!(
                outcomes.contains(&outcome),
                "no history has reached: {outcome}"
            );
        }
    }
}

/// Other tests compare the package's settings with those of `setup` and the Helm chart.
#[test]
fn the_simulated_servers_have_the_packaged_backup_settings() {
    let simulated =
        format!("interval = \"1d\"\nkeep = {PACKAGED_KEEP}\njournal = \"required\"\n\n");
    assert!(include_str!("../../../../../packaging/strongroom.toml").contains(&simulated));
}

#[test]
fn a_seed_repeats_its_outcomes() {
    for seed in 0..3 {
        assert_eq!(
            check(&history(seed, STEPS)),
            check(&history(seed, STEPS)),
            "seed {seed}"
        );
    }
}

#[test]
fn a_reverted_server_does_not_run_a_cancelled_deletion() {
    check_script(
        &[CancelDeletion, Copy, Revert, Wait, Recover, Wait],
        &["caught up to start"],
    );
    check_script(
        &[CancelDeletion, Copy, Target(Down), Revert, Wait],
        &["reverted"],
    );
}

#[test]
fn a_reverted_server_catches_up_before_it_serves() {
    check_script(
        &[DisableKey, Copy, Revert, CreateKey],
        &["caught up to start"],
    );
    check_script(
        &[ReplaceSlot, RotateDomain, BackUp, Revert],
        &["slot replaced", "caught up to start"],
    );
}

#[test]
fn a_fork_loses_only_what_was_listed() {
    check_script(
        &[
            CreateKey,
            RotateKey,
            Copy,
            Target(Down),
            Revert,
            CancelDeletion,
            CreateKey,
            Target(Working),
        ],
        &["reverted"],
    );
}

#[test]
fn resuming_gets_the_keys_that_the_original_made_after_the_restore() {
    check_script(&[Move], &["caught up to resume"]);
}

#[test]
fn a_node_that_lagged_does_not_bury_the_keys_of_its_cluster() {
    check_script(&[LoseCluster, LoseDisk], &["left etcd", "restored"]);
}

#[test]
fn a_promotion_waits_for_a_standby_that_is_catching_up() {
    check_script(
        &[CreateStandby, CreateKey, CreateKey, CreateKey, Promote],
        &["promoted"],
    );
}

#[test]
fn a_copy_of_two_backup_disks_restores_the_newest_state() {
    // A server that restarts on the new disk must be confirmed first.
    check_script_with_any_of(
        &[CreateKey, BackUp, ReplaceTarget, CreateKey, LoseSite],
        &[&["restored"], &["--keep store", "restored"]],
    );
}

#[test]
fn a_start_on_an_empty_target_buries_no_key() {
    check_script(&[CreateStandby, RevertWithoutEvidence, Promote], &[]);
}

/// With this seed, the last file is damaged at the start, and repaired before `resume`. The store
/// takes no key meanwhile, so it needs no choice.
#[test]
fn resuming_takes_the_changes_of_a_repaired_journal() {
    let outcomes = check(&History {
        seed: 19,
        steps: vec![(2, RevertWithoutEvidence), (3, RecoverLost)],
    });
    assert_eq!(outcomes, ["repaired", "caught up to resume", "restored"]);
}

#[test]
fn a_recovery_accepts_the_choice_about_a_repaired_journal() {
    check_script(&[RevertBeforeDamage, RecoverLost], &["restored"]);
}

/// With this seed, the target loses its record of the copies, and ends with seven journals.
#[test]
fn a_recovery_accepts_the_choice_about_many_journals() {
    let outcomes = check(&History {
        seed: 200_048,
        steps: vec![
            (10, Stage),
            (17, Move),
            (19, Stage),
            (28, Move),
            (30, RevertWithoutEvidence),
            (31, RecoverLost),
        ],
    });
    assert!(outcomes.ends_with(&["losses listed", "restored"]));
}

#[test]
fn the_journal_from_before_a_move_never_becomes_a_fork() {
    check_script(
        &[CreateKey, MoveFolder, CreateKey, RecoverLost],
        &["restored"],
    );
}

#[test]
fn a_crash_needs_no_operator_even_if_the_target_returns_late() {
    check_script(&[LosePower, LoseDisk], &["restored"]);
}

#[test]
fn the_keys_after_a_damaged_file_can_be_restored() {
    check_script(&[BackUp, DamageFile, LoseDisk], &["bridged", "restored"]);
}

#[test]
fn a_staging_copy_never_takes_the_place_of_its_original() {
    check_script(&[Stage, Clone, Stage, RecoverLost], &[]);
}

#[test]
fn a_standby_follows_a_server_that_was_reverted_and_resumed() {
    check_script(
        &[CreateStandby, DisableKey, Copy, Revert, Recover, Promote],
        &["caught up to start", "promoted in another history"],
    );
}

/// The exceptions repeat the server's own lists on purpose: a table that joins those must be
/// named here too, as one that gives and ends no access.
#[test]
fn a_deletion_in_any_table_survives_a_revert() {
    use strongroom_store::Table::*;
    let without_access = [
        AlarmHistory,
        AlarmNotifications,
        AlarmProgress,
        AuditKeys,
        AuditLogs,
        Backups,
        Clock,
        CredentialUsage,
        DeferredUses,
        ExpiredKeys,
        Head,
        HsmKeyUsage,
        HsmUseCoverage,
        Journal,
        KeyUsage,
        NeededKeys,
        Nodes,
        ObjectStore,
        OidcKeySets,
        Outbox,
        Restores,
        Samples,
        Series,
        SpaceShares,
        Standbys,
        Stream,
        Terms,
        TrailDeliveries,
        Uncopied,
        UsedKeys,
        Version,
    ];
    // One of them shows that the test can find a table.
    let is_tested = |table| table == UsedKeys || !without_access.contains(&table);
    assert_eq!(
        tables_whose_deletions_a_revert_undoes(is_tested),
        [UsedKeys]
    );
}

#[test]
fn an_acknowledged_revocation_survives_the_loss_of_the_server() {
    for revocation in [Revoke, DisableKey, CancelDeletion] {
        check_script(&[revocation, LoseDisk], &[]);
        check_script(&[CreateStandby, revocation, Promote], &[]);
    }
}

#[test]
fn a_snapshot_from_before_a_move_serves_nothing_until_an_operator_chooses() {
    check_script(&[RevertMove], &[]);
}

#[test]
fn a_later_value_is_lost_only_if_it_was_listed() {
    let steps = [StoreValue, Target(Down), Revert, DisableKey, Recover];
    let losses = (0..16).flat_map(|seed| {
        check(&History {
            seed,
            steps: steps.into_iter().enumerate().collect(),
        })
    });
    assert!(losses.filter(|found| *found == "losses listed").count() >= 4);
}

#[test]
fn a_former_main_site_that_returns_undoes_no_revocation() {
    check_script(&[ReturnFormerSite, LoseDisk], &["former site returned"]);
}

#[test]
fn what_a_server_accepts_on_hold_survives_a_second_loss() {
    check_script(&[LoseDiskOnHold], &["restored", "restored"]);
    check_script(
        &[CreateStandby, LoseDiskOnHold, Recover, Promote],
        &["restored"],
    );
}

#[test]
fn an_original_that_was_paused_is_behind_its_resumed_successor() {
    check_script(&[Pause], &[]);
}

#[test]
fn one_failed_read_does_not_keep_a_replaced_server_serving() {
    check(&History {
        seed: 0,
        steps: vec![(0, FailOneRead)],
    });
}

#[test]
fn a_server_that_was_killed_on_hold_is_behind_its_successor() {
    check_script(&[KillOnHold], &[]);
}

#[test]
fn a_server_on_hold_notices_that_its_memory_was_reverted() {
    check_script(&[RevertMemoryOnHold], &[]);
}

#[test]
fn an_original_cannot_displace_a_running_server_on_hold() {
    check_script(&[KeepStoreBesideHold], &[]);
}

#[test]
fn a_forked_original_reports_its_revocations_as_uncopied_until_it_is_chosen() {
    check_script(&[Contest], &[]);
}

#[test]
fn a_clone_is_not_resumed_without_its_target_unless_the_operator_chooses() {
    check_script(&[ResumeCloneBlindly], &[]);
}

#[test]
fn a_recovered_copy_never_contests_the_live_history() {
    check_script(&[ForkRecoveredCopy], &["restored"]);
}

#[test]
fn a_cluster_on_hold_refuses_keys_and_counts_its_revocations_as_uncopied() {
    check_script(&[HoldCluster], &[]);
}

#[test]
fn a_forced_promotion_lists_what_a_server_on_hold_has_accepted() {
    check_script(
        &[CreateStandby, RecoverUnattended, CreateKey, Promote],
        &["restored", "forced", "losses listed"],
    );
}

#[test]
fn no_key_is_acknowledged_while_the_target_is_unusable() {
    for state in [Down, Full, LosesReplies] {
        let steps = [Target(state), CreateKey, RotateKey, LoseDisk];
        check_script(&steps, &["restored"]);
    }
}

#[test]
fn a_promotion_without_the_target_must_be_forced() {
    check_script(&[CreateStandby, Target(Down), Promote], &["forced"]);
}
