//! Keys from a backup whose domain key was retired, and whose slot was removed.

use std::sync::{Arc, Mutex};

use strongroom_key_protocol::key::State;
use strongroom_key_protocol::wire::encode;

use super::*;
use crate::engine::Setup;
use crate::engine::tests::{Counting, setup};

fn backup(seal: &[u8], token: &[u8]) -> BackupKeys {
    BackupKeys {
        request: [1; 32],
        seal: seal.to_vec(),
        tokens: List(vec![token.to_vec()]),
    }
}

fn request(
    engine: &KeyEngine,
    keys: BackupKeys,
    current: &[Vec<u8>],
    old: &[Vec<u8>],
) -> RecoverKeys {
    let proof = prove(
        engine,
        Subject::Backup(&keys),
        current,
        &encode(&List(old.to_vec())),
    );
    RecoverKeys { keys, proof }
}

fn retire(server: &mut Server) {
    server.rotate();
    let pending = call(&server.engine, &RetireEpoch { epoch: 1 }).unwrap();
    server.confirm(pending);
}

#[test]
fn a_recovered_key_is_disabled_and_its_epoch_stays_retired() {
    let mut server = Server::new();
    let key = new_key(&server.engine);
    let ciphertext = encrypt(&server.engine, &key.token, b"", b"hello");
    let keys = backup(&server.seal, &key.token);
    let second = server.replace_initial();
    retire(&mut server);

    let engine = &server.engine;
    let command = request(engine, keys, &second, &server.initial);
    let recovered = call(engine, &command).unwrap();
    let NewKey { token, material_id } = &recovered.keys.0[0];
    assert_eq!(recovered.slot, "second");
    assert_eq!(*material_id, key.material_id);
    assert_eq!(
        decrypt(engine, token, b"", &ciphertext).err(),
        Some(Code::KeyStateRefused)
    );
    let state = State::Enabled;
    let enabled = call(engine, &SetState { token, state }).unwrap().token;
    assert_eq!(
        decrypt(engine, &enabled, b"", &ciphertext).unwrap(),
        b"hello"
    );
    assert_eq!(
        call(engine, &Rewrap { token: &key.token }).err(),
        Some(Code::TokenRefused)
    );
    assert_eq!(call(engine, &command).err(), Some(Code::ProofRefused));
}

#[test]
fn a_recovery_needs_a_current_secret_and_one_of_the_backup() {
    let mut server = Server::new();
    let device = server.add("device", SealKind::Tpm);
    let (seal, token) = (server.seal.clone(), new_key(&server.engine).token);
    let second = server.replace_initial();
    let (engine, initial, none) = (&server.engine, &server.initial, &Vec::new());
    for (current, old) in [
        (initial, initial),
        (&device, initial),
        (&second, &second),
        (&second, &device),
        (&second, none),
    ] {
        let command = request(engine, backup(&seal, &token), current, old);
        assert_eq!(call(engine, &command).err(), Some(Code::SecretWrong));
    }
}

#[test]
fn a_proof_recovers_no_other_key() {
    let mut server = Server::new();
    let (wanted, other) = (new_key(&server.engine).token, new_key(&server.engine).token);
    let keys = backup(&server.seal, &wanted);
    retire(&mut server);
    let mut command = request(&server.engine, keys, &server.initial, &server.initial);
    command.keys.tokens.0.push(other);
    assert_eq!(
        call(&server.engine, &command).err(),
        Some(Code::ProofRefused)
    );
}

#[test]
fn keys_of_another_domain_are_refused() {
    let server = Server::new();
    // The counter starts elsewhere, because the same random values would generate the same domain.
    let foreign = Server::with_engine(KeyEngine::new(Setup {
        random: Arc::new(Counting(Mutex::new(1_000_000))),
        ..setup(Some(1))
    }));
    let token = new_key(&foreign.engine).token;
    for (source, expected) in [(&foreign, Code::ForeignSeal), (&server, Code::TokenRefused)] {
        let keys = backup(&source.seal, &token);
        let command = request(&server.engine, keys, &server.initial, &source.initial);
        assert_eq!(call(&server.engine, &command).err(), Some(expected));
    }
}
