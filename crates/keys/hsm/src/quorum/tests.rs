//! The format, expiry and single use of quorum tokens.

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

fn generate(tokens: &Tokens, subject: &Subject<'_>, seconds: u64) -> [u8; TOKEN_LENGTH] {
    let times = (at(seconds), UnixMillis(1_700_000_000_000));
    let lifetimes = Lifetimes::default();
    tokens
        .generate(subject, &SystemRandom, times, lifetimes)
        .unwrap()
}

fn approve(tokens: &Tokens, data: &[u8], users: &[u32], seconds: u64) -> Result<(), ErrorCode> {
    let lifetimes = Lifetimes {
        approved: 300,
        ..Lifetimes::default()
    };
    tokens.approve(data, at(seconds), lifetimes, |_| Ok(users.to_vec()))
}

fn take(tokens: &Tokens, needed: u8, seconds: u64) -> Result<Token, ErrorCode> {
    tokens.take((Service::User, 0), needed, at(seconds), <[u32]>::len)
}

#[test]
fn tokens_have_the_format_of_aws_cloudhsm() {
    let data = generate(&Tokens::default(), &SUBJECT, 0);
    assert_eq!(data[..4], [0, 1, 0, 3], "cluster format, user service");
    assert_eq!(data[8..16], [0; 8], "no key");
    assert_eq!(&data[32..38], b"admin\0");
    assert_eq!(data[64..72], 1_700_000_000_u64.to_be_bytes());
    assert_eq!(data[72..], [0; 8]);
}

#[test]
fn a_token_needs_distinct_approvers_and_works_once() {
    let tokens = Tokens::default();
    assert_eq!(take(&tokens, 2, 0).err(), Some(ErrorCode::QuorumRequired));
    let data = generate(&tokens, &SUBJECT, 0);
    assert_eq!(take(&tokens, 2, 0).err(), Some(ErrorCode::QuorumRequired));
    approve(&tokens, &data, &[7, 7], 0).unwrap();
    assert_eq!(take(&tokens, 2, 0).err(), Some(ErrorCode::QuorumNotMet));
    approve(&tokens, &data, &[8], 0).unwrap();
    let other_service = tokens.take((Service::Quorum, 0), 2, at(0), <[u32]>::len);
    assert_eq!(other_service.err(), Some(ErrorCode::QuorumRequired));
    let approver_deleted = tokens.take((Service::User, 0), 2, at(0), |_| 1);
    assert_eq!(approver_deleted.err(), Some(ErrorCode::QuorumNotMet));
    let taken = take(&tokens, 2, 0).unwrap();
    assert_eq!(take(&tokens, 2, 0).err(), Some(ErrorCode::QuorumRequired));
    assert_eq!(
        approve(&tokens, &data, &[9], 0),
        Err(ErrorCode::ApprovalInvalid)
    );
    // A refund makes the token usable again.
    let consumed = ConsumedTokens::default();
    consumed.push(taken);
    assert!(consumed.has(Service::User, 0));
    consumed.refund(&tokens);
    assert!(take(&tokens, 2, 0).is_ok());
}

#[test]
fn the_first_approval_restarts_the_token_lifetime() {
    let tokens = Tokens::default();
    let late = generate(&tokens, &SUBJECT, 0);
    assert_eq!(
        approve(&tokens, &late, &[7, 8], 600),
        Err(ErrorCode::ApprovalInvalid)
    );
    let data = generate(&tokens, &SUBJECT, 1000);
    approve(&tokens, &data, &[7], 1599).unwrap();
    approve(&tokens, &data, &[8], 1898).unwrap();
    assert!(take(&tokens, 2, 1899).is_err());
}

#[test]
fn a_new_token_replaces_an_older_one_except_for_keys() {
    let tokens = Tokens::default();
    let older = generate(&tokens, &SUBJECT, 0);
    generate(&tokens, &SUBJECT, 0);
    assert_eq!(
        approve(&tokens, &older, &[7], 0),
        Err(ErrorCode::ApprovalInvalid)
    );
    let key_subject = Subject {
        service: Service::KeyUsage,
        key: 5,
        user: "alice",
    };
    let older = generate(&tokens, &key_subject, 0);
    generate(&tokens, &key_subject, 0);
    assert_eq!(approve(&tokens, &older, &[7], 0), Ok(()));
}
