//! Slots whose shares the operator's command generates, and custodians test one after another.

use strongroom_base::env::SystemRandom;
use strongroom_key_protocol::wire::encode;

use super::*;
use crate::keys::seal::generate_shares;

fn generate(server: &Server, count: u8) -> Keys {
    let domain = call(&server.engine, &GetStatus {}).unwrap().domain;
    let shares = generate_shares(&domain, 2, count, &SystemRandom).unwrap();
    shares.iter().map(|it| it.expose().clone()).collect()
}

fn add_given(server: &mut Server, shares: &[Vec<u8>]) -> Result<(), Code> {
    let change = addition("given", SealKind::Shares, &Recipient::generate());
    let changed = server.propose_with(&change, &server.initial, &encode(&List(shares.to_vec())))?;
    assert!(changed.shares.0.is_empty());
    server.confirm(changed.pending);
    Ok(())
}

fn offer(server: &Server, share: &[u8]) -> UnsealOutcome {
    let (name, secret) = ("given".to_owned(), &boxed(&server.engine, share));
    let progress = call(&server.engine, &OfferShare { name, secret });
    progress.unwrap().outcome
}

fn mark(server: &Server, name: &str) -> Result<PendingChange, Code> {
    let name = name.to_owned();
    call(&server.engine, &MarkSharesTested { name })
}

#[test]
fn given_shares_are_adopted_only_if_any_two_open_the_slot() {
    let mut server = Server::new();
    let (shares, others) = (generate(&server, 3), generate(&server, 3));
    let foreign = generate_shares(&[0; 16], 2, 3, &SystemRandom).unwrap();
    for wrong in [
        [&shares[..2], &others[2..]].concat(),
        [&shares[..2], &shares[..1]].concat(),
        generate(&server, 2),
        generate(&server, 4),
        foreign.iter().map(|it| it.expose().clone()).collect(),
        Vec::new(),
    ] {
        assert_eq!(add_given(&mut server, &wrong), Err(Code::Malformed));
    }
    add_given(&mut server, &shares).unwrap();
    for pair in [[0, 1], [0, 2], [1, 2]] {
        assert!(start(&server.seal, &pair.map(|index| shares[index].clone())).is_some());
    }
    assert!(start(&server.seal, &shares[..1]).is_none());
}

#[test]
fn a_slot_counts_as_tested_only_after_enough_of_its_own_shares() {
    let mut server = Server::new();
    let shares = generate(&server, 3);
    add_given(&mut server, &shares).unwrap();
    for (share, outcome) in [
        (&shares[0], UnsealOutcome::ShareAccepted),
        (&shares[0], UnsealOutcome::ShareKnown),
        (&server.initial[1], UnsealOutcome::ShareWrong),
    ] {
        assert_eq!(offer(&server, share), outcome);
        assert_eq!(mark(&server, "given").err(), Some(Code::TooFewShares));
    }
    server.add("tpm", SealKind::Tpm);
    assert_eq!(offer(&server, &shares[1]), UnsealOutcome::ShareAccepted);
    server.rotate();
    assert_eq!(offer(&server, &shares[2]), UnsealOutcome::Opened);
    let pending = mark(&server, "given").unwrap();
    server.confirm(pending);
    server.apply(&removal("initial"), &server.initial.clone());
    assert!(start(&server.seal, &shares).is_some());
}

#[test]
fn a_device_that_has_opened_its_slot_cannot_mark_it_as_tested() {
    let mut server = Server::new();
    let secret = server.add("tpm", SealKind::Tpm);
    open_slot(&server.engine, "tpm", &secret).unwrap();
    assert_eq!(mark(&server, "tpm").err(), Some(Code::NoSuchSlot));
}
