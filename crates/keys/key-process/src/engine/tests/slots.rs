//! Slot changes as the key process sees them. The tests play both the operator and the service.

mod custodians;
mod recovery;

use strongroom_base::{Secret, hex};
use strongroom_crypto::exchange::Recipient;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::*;
use strongroom_key_protocol::slot::{Proof, SLOTS_MAX, SlotChange, SlotInfo};
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::List;

use super::{
    boxed, call, compare, decrypt, encrypt, engine, initialize, new_key, open_engine, unseal,
};
use crate::engine::KeyEngine;
use crate::proof::{Secrets, Subject};

const DEVICE_SECRET: [u8; 32] = [7; 32];
const PASSPHRASE: &[u8] = b"correct horse battery";

/// Shares, a passphrase or a device's secret.
type Keys = Vec<Vec<u8>>;

/// An open key process whose slot `initial` needs two of three shares.
struct Server {
    engine: KeyEngine,
    seal: Vec<u8>,
    initial: Keys,
}

impl Server {
    fn new() -> Self {
        Self::with_engine(engine())
    }

    fn with_engine(engine: KeyEngine) -> Self {
        let (seal, shares) = initialize(&engine, SealKind::Shares, b"");
        let initial = shares.iter().map(|it| it.expose().clone()).collect();
        Self {
            engine,
            seal,
            initial,
        }
    }

    fn propose(&self, change: &SlotChange, keys: &[Vec<u8>]) -> Result<SlotsChanged, Code> {
        self.propose_with(change, keys, b"")
    }

    fn propose_with(
        &self,
        change: &SlotChange,
        keys: &[Vec<u8>],
        new: &[u8],
    ) -> Result<SlotsChanged, Code> {
        let proof = prove(&self.engine, Subject::Slots(change), keys, new);
        let change = change.clone();
        call(&self.engine, &ChangeSlots { change, proof })
    }

    fn confirm(&mut self, pending: PendingChange) {
        let version = pending.version;
        call(&self.engine, &Confirm { version }).unwrap();
        self.seal = pending.seal;
    }

    fn apply(&mut self, change: &SlotChange, keys: &[Vec<u8>]) {
        let changed = self.propose(change, keys).unwrap();
        self.confirm(changed.pending);
    }

    /// Adds a slot, authorized by the shares of `initial`, and returns the secrets that open the
    /// new slot.
    fn add(&mut self, name: &str, kind: SealKind) -> Keys {
        let recipient = Recipient::generate();
        let secret = match kind {
            SealKind::Shares => b"",
            SealKind::Passphrase => PASSPHRASE,
            _ => &DEVICE_SECRET,
        };
        let change = addition(name, kind, &recipient);
        let changed = self.propose_with(&change, &self.initial, secret).unwrap();
        self.confirm(changed.pending);
        let open = |it: &Vec<u8>| recipient.open(PURPOSE_SHARE, it).unwrap().expose().clone();
        match kind {
            SealKind::Shares => changed.shares.0.iter().map(open).collect(),
            _ => vec![secret.to_vec()],
        }
    }

    /// Replaces the slot `initial` with a new slot `second`, and returns the shares of `second`.
    fn replace_initial(&mut self) -> Keys {
        let second = self.add("second", SealKind::Shares);
        self.apply(&SlotChange::MarkTested("second".into()), &second);
        self.apply(&removal("initial"), &second);
        second
    }

    fn rotate(&mut self) {
        let pending = call(&self.engine, &RotateDomain {}).unwrap();
        self.confirm(pending);
    }
}

fn addition(name: &str, kind: SealKind, recipient: &Recipient) -> SlotChange {
    let (threshold, shares) = match kind {
        SealKind::Shares => (2, 3),
        _ => (0, 0),
    };
    let hardware = match kind.is_hardware() {
        true => b"opaque".to_vec(),
        false => Vec::new(),
    };
    SlotChange::Add {
        slot: SlotInfo {
            name: name.to_owned(),
            kind,
            threshold,
            shares,
            hardware,
            node: String::new(),
        },
        recipient: recipient.public(),
    }
}

fn removal(name: &str) -> SlotChange {
    SlotChange::Remove(name.to_owned())
}

fn prove(engine: &KeyEngine, subject: Subject<'_>, keys: &[Vec<u8>], new: &[u8]) -> Proof {
    let secrets = Secrets {
        current: List(keys.iter().cloned().map(Secret::new).collect()),
        new: Secret::new(new.to_vec()),
    };
    let challenge = call(engine, &NewChallenge {}).unwrap();
    secrets.prove(&challenge, subject).unwrap()
}

/// Starts another key process, and returns it if `keys` unseal it.
fn start(seal: &[u8], keys: &[Vec<u8>]) -> Option<KeyEngine> {
    let engine = engine();
    call(&engine, &LoadSeal { seal }).ok()?;
    let opens = |key: &Vec<u8>| {
        let secret = &boxed(&engine, key);
        call(&engine, &Unseal { secret }).is_ok_and(|it| it.outcome == UnsealOutcome::Opened)
    };
    keys.iter().any(opens).then(|| {
        compare(&engine);
        engine
    })
}

fn open_slot(engine: &KeyEngine, name: &str, keys: &[Vec<u8>]) -> Result<(), Code> {
    let secrets = List(keys.iter().map(|key| boxed(engine, key)).collect());
    let name = name.to_owned();
    call(engine, &OpenSlot { name, secrets })
}

#[test]
fn every_kind_of_slot_opens_the_same_keys_after_a_rotation() {
    let mut server = Server::new();
    let token = new_key(&server.engine).token;
    let ciphertext = encrypt(&server.engine, &token, b"", b"hello");
    let mut slots = vec![("initial", server.initial.clone())];
    for kind in [SealKind::Shares, SealKind::Tpm, SealKind::Passphrase] {
        slots.push((kind.name(), server.add(kind.name(), kind)));
    }
    server.rotate();
    for (name, keys) in slots {
        let engine = start(&server.seal, &keys).unwrap();
        let status = call(&engine, &GetStatus {}).unwrap();
        assert_eq!((status.unsealed_by.as_str(), status.epoch), (name, 2));
        assert_eq!(
            decrypt(&engine, &token, b"", &ciphertext).unwrap(),
            b"hello"
        );
    }
}

#[test]
fn a_removed_slot_opens_no_later_seal_even_with_the_old_one() {
    let mut server = Server::new();
    let former_holder = start(&server.seal, &server.initial).unwrap();
    let second = server.replace_initial();
    server.rotate();
    assert!(start(&server.seal, &second).is_some());
    assert!(start(&server.seal, &server.initial).is_none());
    let seal = &server.seal;
    let adopted = call(&former_holder, &AdoptSeal { seal });
    assert_eq!(adopted, Err(Code::NoOpenedSlot));
    let token = new_key(&server.engine).token;
    let used = call(&former_holder, &Rewrap { token: &token });
    assert_eq!(used.err(), Some(Code::TokenRefused));
}

#[test]
fn only_enough_shares_or_a_passphrase_of_a_current_slot_authorize() {
    let mut server = Server::new();
    let device = server.add("device", SealKind::Tpm);
    let third = server.add("third", SealKind::Shares);
    let second = server.replace_initial();
    let mixed = vec![second[0].clone(), third[1].clone()];
    let repeated = vec![second[0].clone(), second[0].clone()];
    for (keys, expected) in [
        (&[][..], Code::SecretWrong),
        (&device, Code::SecretWrong),
        (&server.initial, Code::SecretWrong),
        (&second[..1], Code::TooFewShares),
        (&repeated, Code::TooFewShares),
        (&mixed, Code::TooFewShares),
    ] {
        let refused = server.propose(&removal("third"), keys);
        assert_eq!(refused.err(), Some(expected));
        let proof = prove(&server.engine, Subject::Recovery(b"a"), keys, b"");
        let request = b"a";
        let refused = call(&server.engine, &VerifyProof { request, proof });
        assert_eq!(refused.err(), Some(expected));
    }
    let changed = server.propose(&removal("device"), &third[1..]).unwrap();
    assert_eq!(changed.authorized_by, "third");
}

#[test]
fn a_proof_is_valid_only_for_its_own_request() {
    let mut server = Server::new();
    server.add("device", SealKind::Tpm);
    let (operator, service) = (Recipient::generate(), Recipient::generate());
    let intended = addition("new", SealKind::Shares, &operator);
    let fresh = |subject| prove(&server.engine, subject, &server.initial, b"");
    let mut with_other_nonce = fresh(Subject::Slots(&intended));
    with_other_nonce.nonce = call(&server.engine, &NewChallenge {}).unwrap().nonce;
    let unseal_box = Proof {
        sealed: boxed(&server.engine, &server.initial[0]),
        ..fresh(Subject::Slots(&intended))
    };
    let for_intended = || fresh(Subject::Slots(&intended));
    for (change, proof) in [
        (addition("new", SealKind::Shares, &service), for_intended()),
        (addition("own", SealKind::Shares, &operator), for_intended()),
        (removal("device"), for_intended()),
        (intended.clone(), fresh(Subject::Recovery(b"a"))),
        (intended.clone(), with_other_nonce),
        (intended.clone(), unseal_box),
    ] {
        let refused = call(&server.engine, &ChangeSlots { change, proof });
        assert_eq!(refused.err(), Some(Code::ProofRefused));
    }
    let (request, proof) = (b"b", fresh(Subject::Recovery(b"a")));
    let refused = call(&server.engine, &VerifyProof { request, proof });
    assert_eq!(refused.err(), Some(Code::ProofRefused));
}

#[test]
fn a_proof_is_valid_once_and_operators_do_not_disturb_each_other() {
    let server = Server::new();
    let commands = [b"a", b"b"].map(|request| VerifyProof {
        request,
        proof: prove(
            &server.engine,
            Subject::Recovery(request),
            &server.initial,
            b"",
        ),
    });
    for command in &commands {
        assert_eq!(call(&server.engine, command).unwrap().slot, "initial");
        assert_eq!(
            call(&server.engine, command).err(),
            Some(Code::ProofRefused)
        );
    }
}

#[test]
fn the_last_tested_recovery_slot_stays() {
    let mut server = Server::new();
    let initial = server.initial.clone();
    let is_kept = |server: &Server, keys: &Keys| {
        server.propose(&removal("initial"), keys).err() == Some(Code::LastRecoverySlot)
    };
    assert!(is_kept(&server, &initial));
    let device = server.add("device", SealKind::Pkcs11);
    open_slot(&server.engine, "device", &device).unwrap();
    let second = server.add("second", SealKind::Shares);
    assert!(is_kept(&server, &second));
    for (name, keys) in [("second", &initial), ("device", &device)] {
        let marked = server.propose(&SlotChange::MarkTested(name.into()), keys);
        assert_eq!(marked.err(), Some(Code::SecretWrong));
    }
    server.apply(&SlotChange::MarkTested("second".into()), &second);
    assert!(!is_kept(&server, &initial));
}

#[test]
fn a_change_takes_effect_only_when_it_is_confirmed() {
    let mut server = Server::new();
    let device = server.add("device", SealKind::Tpm);
    let changed = server.propose(&removal("device"), &server.initial).unwrap();
    let again = server.propose(&removal("device"), &server.initial);
    assert_eq!(again.err(), Some(Code::ChangePending));
    let version = changed.pending.version;
    call(&server.engine, &Abandon { version }).unwrap();
    server.rotate();
    assert!(start(&server.seal, &device).is_some());
}

#[test]
fn another_node_adopts_a_seal_only_if_it_has_opened_a_remaining_slot() {
    let mut server = Server::new();
    let node = start(&server.seal, &server.initial).unwrap();
    let second = server.add("second", SealKind::Shares);
    call(&node, &AdoptSeal { seal: &server.seal }).unwrap();
    server.apply(&SlotChange::MarkTested("second".into()), &second);
    server.apply(&removal("initial"), &second);
    server.rotate();
    let seal = &server.seal;
    assert_eq!(call(&node, &CheckSeal { seal }), Err(Code::NoOpenedSlot));
    let wrong = open_slot(&node, "second", &server.initial);
    assert_eq!(wrong, Err(Code::SecretWrong));
    open_slot(&node, "second", &second).unwrap();
    call(&node, &CheckSeal { seal }).unwrap();
    assert_eq!(call(&node, &GetStatus {}).unwrap().epoch, 1);
    call(&node, &AdoptSeal { seal }).unwrap();
    assert_eq!(call(&node, &GetStatus {}).unwrap().epoch, 2);
}

#[test]
fn a_seal_with_slots_is_never_followed_by_the_earlier_format() {
    let mut server = Server::new();
    let former_holder = start(&server.seal, &server.initial).unwrap();
    server.replace_initial();
    let in_use = call(&server.engine, &GetStatus {}).unwrap().seal_version;
    let forged = loop {
        let PendingChange { version, seal, .. } = call(&former_holder, &RotateDomain {}).unwrap();
        call(&former_holder, &Confirm { version }).unwrap();
        if version > in_use {
            break seal;
        }
    };
    let adopted = call(&server.engine, &AdoptSeal { seal: &forged });
    assert_eq!(adopted, Err(Code::SealUnreadable));
}

#[test]
fn invalid_slots_are_refused() {
    let mut server = Server::new();
    server.add("words", SealKind::Passphrase);
    let recipient = Recipient::generate();
    let altered = |kind, alter: fn(&mut SlotInfo)| {
        let mut change = addition("new", kind, &recipient);
        if let SlotChange::Add { slot, .. } = &mut change {
            alter(slot);
        }
        change
    };
    let (tpm, device) = (SealKind::Tpm, DEVICE_SECRET.as_slice());
    let malformed: [(SlotChange, &[u8]); 9] = [
        (altered(tpm, |it| it.name.clear()), device),
        (altered(tpm, |it| it.name.push('\n')), device),
        (altered(tpm, |it| it.node.push('\x1b')), device),
        (altered(tpm, |it| it.hardware.clear()), device),
        (altered(tpm, |it| it.hardware.resize(2049, 0)), device),
        (altered(tpm, |it| it.threshold = 2), device),
        (altered(tpm, |_| {}), &device[1..]),
        (altered(SealKind::Shares, |it| it.threshold = 1), b""),
        (altered(SealKind::KeyFile, |_| {}), device),
    ];
    let refusal = |change, secret| server.propose_with(&change, &server.initial, secret).err();
    for (index, (change, secret)) in malformed.into_iter().enumerate() {
        assert_eq!(refusal(change, secret), Some(Code::Malformed), "{index}");
    }
    let same_name = addition("words", tpm, &recipient);
    assert_eq!(refusal(same_name, device), Some(Code::SlotExists));
    let same_passphrase = altered(SealKind::Passphrase, |_| {});
    assert_eq!(
        refusal(same_passphrase, PASSPHRASE),
        Some(Code::SecretInUse)
    );
    assert_eq!(refusal(removal("absent"), b""), Some(Code::NoSuchSlot));
}

#[test]
fn a_development_seal_accepts_proofs_but_no_changes_of_slots() {
    let (engine, _) = open_engine();
    let key_file = [vec![9; 32]];
    let proof = prove(&engine, Subject::Recovery(b"a"), &key_file, b"");
    let request = b"a";
    call(&engine, &VerifyProof { request, proof }).unwrap();
    let change = addition("new", SealKind::Shares, &Recipient::generate());
    let proof = prove(&engine, Subject::Slots(&change), &key_file, b"");
    let refused = call(&engine, &ChangeSlots { change, proof });
    assert_eq!(refused.err(), Some(Code::DevelopmentSeal));
}

#[test]
fn the_largest_seal_opens_and_takes_no_more_slots() {
    let mut server = Server::new();
    while let Ok(pending) = call(&server.engine, &RotateDomain {}) {
        server.confirm(pending);
    }
    for number in 1..=SLOTS_MAX {
        let mut change = addition(
            &format!("{number:032}"),
            SealKind::Tpm,
            &Recipient::generate(),
        );
        if let SlotChange::Add { slot, .. } = &mut change {
            (slot.hardware, slot.node) = (vec![1; 2048], "n".repeat(255));
        }
        match server.propose_with(&change, &server.initial, &DEVICE_SECRET) {
            Ok(changed) => server.confirm(changed.pending),
            Err(code) => assert_eq!((number, code), (SLOTS_MAX, Code::SlotsFull)),
        }
    }
    let engine = start(&server.seal, &server.initial).unwrap();
    assert_eq!(
        call(&engine, &GetStatus {}).unwrap().slots.0.len(),
        SLOTS_MAX
    );
}

#[test]
fn shares_of_two_slots_are_counted_apart() {
    let mut server = Server::new();
    let second = server.add("second", SealKind::Shares);
    let engine = engine();
    call(&engine, &LoadSeal { seal: &server.seal }).unwrap();
    for share in [&server.initial[0], &second[1]] {
        let progress = unseal(&engine, share);
        assert_eq!(
            (progress.outcome, progress.given),
            (UnsealOutcome::ShareAccepted, 1)
        );
    }
    assert_eq!(unseal(&engine, &second[0]).outcome, UnsealOutcome::Opened);
}

#[test]
fn a_seal_with_slots_and_any_flipped_byte_does_not_open() {
    let mut server = Server::new();
    let device = server.add("device", SealKind::Tpm);
    for at in 0..server.seal.len() {
        let mut flipped = server.seal.clone();
        flipped[at] ^= 1;
        assert!(start(&flipped, &device).is_none(), "byte {at}");
    }
}

/// Written by version 0.3.0, with the slots `initial`, `words`, `tpm` and `token`, in epoch 2.
const FORMAT_3: &[u8] = include_bytes!("format-3.seal");
const FORMAT_3_SHARES: [&str; 2] = [
    "3f74df7d0174703a053a3b7e895c702e052e27eeb8b470da071a295efbf4707605ea1922bf4eaba15204cce3d3",
    "3f74df7d03be0ac5e398113b90a81956f83a223986b11acfe38939629ca709cffc10068807496c4330d480ec6d",
];

#[test]
fn a_stored_seal_of_format_3_opens_with_each_slot() {
    let shares = FORMAT_3_SHARES.map(|share| hex::decode(share).unwrap());
    for (name, keys) in [
        ("initial", shares.to_vec()),
        ("words", vec![PASSPHRASE.to_vec()]),
        ("tpm", vec![DEVICE_SECRET.to_vec()]),
        ("token", vec![vec![8; 32]]),
    ] {
        let engine = start(FORMAT_3, &keys).unwrap();
        let status = call(&engine, &GetStatus {}).unwrap();
        assert_eq!((status.unsealed_by.as_str(), status.epoch), (name, 2));
        let keys = call(&engine, &GetStoreKeys {}).unwrap();
        assert_eq!(
            hex::encode(keys.seal.expose()),
            "4199682e7ea5c770d46132fe45271ac328b470254e34efba226ea95099435fa5"
        );
    }
}
