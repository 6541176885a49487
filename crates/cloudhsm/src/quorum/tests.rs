//! Tokens as AWS CloudHSM writes them, how long they are good, and that none is good twice.

use std::time::Duration;

use strongroom_base::env::SystemRandom;

use super::*;

const SUBJECT: Subject<'_> = Subject {
    service: Service::User,
    key: 0,
    user: "admin",
};

fn at(seconds: u64) -> Instant {
    Instant(Duration::from_secs(seconds))
}

fn make(tokens: &Tokens, subject: &Subject<'_>, seconds: u64) -> [u8; TOKEN_LENGTH] {
    let times = (at(seconds), UnixMillis(1_700_000_000_000));
    let seconds = Seconds::default();
    tokens.make(subject, &SystemRandom, times, seconds).unwrap()
}

fn approve(tokens: &Tokens, data: &[u8], users: &[u32], seconds: u64) -> Result<(), ErrorCode> {
    let good_for = Seconds {
        approved: 300,
        ..Seconds::default()
    };
    tokens.approve(data, at(seconds), good_for, |_| Ok(users.to_vec()))
}

fn take(tokens: &Tokens, needed: u8, seconds: u64) -> Result<Token, ErrorCode> {
    tokens.take((Service::User, 0), needed, at(seconds), |_| true)
}

#[test]
fn tokens_have_the_format_of_aws_cloudhsm() {
    let data = make(&Tokens::default(), &SUBJECT, 0);
    assert_eq!(data[..4], [0, 1, 0, 3], "about the cluster, its users");
    assert_eq!(data[8..16], [0; 8], "no key");
    assert_eq!(&data[32..38], b"admin\0");
    assert_eq!(data[64..72], 1_700_000_000_u64.to_be_bytes());
    assert_eq!(data[72..], [0; 8]);
}

#[test]
fn enough_people_approve_one_thing_once() {
    let tokens = Tokens::default();
    assert_eq!(take(&tokens, 2, 0).err(), Some(ErrorCode::QuorumRequired));
    let data = make(&tokens, &SUBJECT, 0);
    assert_eq!(take(&tokens, 2, 0).err(), Some(ErrorCode::QuorumRequired));
    approve(&tokens, &data, &[7, 7], 0).unwrap();
    assert_eq!(take(&tokens, 2, 0).err(), Some(ErrorCode::QuorumNotMet));
    approve(&tokens, &data, &[8], 0).unwrap();
    let of_others = tokens.take((Service::Quorum, 0), 2, at(0), |_| true);
    assert_eq!(of_others.err(), Some(ErrorCode::QuorumRequired));
    let but_one_is_gone = tokens.take((Service::User, 0), 2, at(0), |user| user == 7);
    assert_eq!(but_one_is_gone.err(), Some(ErrorCode::QuorumNotMet));
    let taken = take(&tokens, 2, 0).unwrap();
    assert_eq!(take(&tokens, 2, 0).err(), Some(ErrorCode::QuorumRequired));
    assert_eq!(
        approve(&tokens, &data, &[9], 0),
        Err(ErrorCode::ApprovalInvalid)
    );
    // Only if nothing came of it.
    let spent = Spent::default();
    spent.push(taken);
    assert!(spent.has(Service::User, 0));
    spent.give_back(&tokens);
    assert!(take(&tokens, 2, 0).is_ok());
}

#[test]
fn tokens_are_good_for_some_time_and_for_another_once_somebody_approved() {
    let tokens = Tokens::default();
    let late = make(&tokens, &SUBJECT, 0);
    assert_eq!(
        approve(&tokens, &late, &[7, 8], 600),
        Err(ErrorCode::ApprovalInvalid)
    );
    let data = make(&tokens, &SUBJECT, 1000);
    approve(&tokens, &data, &[7], 1599).unwrap();
    approve(&tokens, &data, &[8], 1898).unwrap();
    assert!(take(&tokens, 2, 1899).is_err());
}

#[test]
fn a_newer_token_takes_the_place_of_an_older_one_unless_it_is_about_a_key() {
    let tokens = Tokens::default();
    let older = make(&tokens, &SUBJECT, 0);
    make(&tokens, &SUBJECT, 0);
    assert_eq!(
        approve(&tokens, &older, &[7], 0),
        Err(ErrorCode::ApprovalInvalid)
    );
    let about_key = Subject {
        service: Service::KeyUsage,
        key: 5,
        user: "alice",
    };
    let older = make(&tokens, &about_key, 0);
    make(&tokens, &about_key, 0);
    assert_eq!(approve(&tokens, &older, &[7], 0), Ok(()));
}
