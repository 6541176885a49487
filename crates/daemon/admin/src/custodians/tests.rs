use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::status::SealKind;

use super::*;

strongroom_workbench::bench!(strongroom_service_kms::DEFINITION);

fn share(number: u8) -> Secret<Vec<u8>> {
    Secret::new(vec![number; 45])
}

fn slot(name: &str, is_tested: bool) -> SlotStatus {
    let info = SlotInfo {
        name: name.to_owned(),
        kind: SealKind::Shares,
        threshold: 2,
        shares: 2,
        hardware: Vec::new(),
        node: String::new(),
    };
    SlotStatus {
        info,
        is_tested,
        is_opened: false,
    }
}

fn custodians(recipients: &[&str]) -> Vec<NewCustodian> {
    let describe = |(recipient, number): (&&str, u8)| NewCustodian {
        recipient: (*recipient).to_owned(),
        verifier: ShareKey::of(&share(number)).verifier(),
    };
    recipients.iter().zip(1..).map(describe).collect()
}

/// Returns a server whose slot `new` has two custodians.
async fn bench() -> Bench {
    let (bench, new) = (Bench::new().await, custodians(&["alice", "bob"]));
    assign(&bench.core, &[], "new", &new).await.unwrap();
    bench
}

#[tokio::test]
async fn only_the_share_itself_acknowledges_and_only_once() {
    let (bench, slots) = (bench().await, [slot("new", false)]);
    let key = ShareKey::of(&share(1));
    let digest = Secret::new(sha256(&[share(1).expose()]).to_vec());
    for (slots, signature, is_accepted) in [
        (&slots[..], ShareKey::of(&share(2)).acknowledge(0), false),
        (&slots[..], ShareKey::of(&digest).acknowledge(0), false),
        (&[], key.acknowledge(0), false),
        (&slots[..], key.acknowledge(0), true),
        (&slots[..], key.acknowledge(0), false),
        (&slots[..], key.acknowledge(1), true),
    ] {
        let outcome = acknowledge(&bench.core, slots, &key.verifier(), &signature).await;
        assert_eq!(outcome.is_ok(), is_accepted, "{outcome:?}");
    }
    let listed = list(&bench.core, &slots);
    let counts = Vec::from_iter(listed.iter().map(|it| it.acknowledgments));
    assert_eq!(counts, [2, 0]);
}

#[tokio::test]
async fn former_slots_stay_until_the_custodians_have_opened_theirs() {
    let bench = bench().await;
    for (is_tested, name, is_allowed) in [
        (false, "former", false),
        (false, "new", true),
        (false, "later", true),
        (true, "former", true),
    ] {
        let slots = [
            slot("former", true),
            slot("new", is_tested),
            slot("later", true),
        ];
        let checked = check_removal(&bench.core, &slots, name);
        assert_eq!(checked.is_ok(), is_allowed, "{name}: {checked:?}");
    }
}

#[tokio::test]
async fn a_slot_does_not_inherit_the_custodians_of_an_earlier_one_with_its_name() {
    let (bench, slots) = (bench().await, [slot("new", false)]);
    assign(&bench.core, &slots, "other", &[]).await.unwrap();
    assert_eq!(list(&bench.core, &slots).len(), 2);
    assign(&bench.core, &[], "new", &[]).await.unwrap();
    assert!(list(&bench.core, &slots).is_empty());
}

#[tokio::test]
async fn each_share_needs_a_printable_recipient_of_its_own() {
    let (bench, info) = (Bench::new().await, slot("new", false).info);
    for wrong in [&["alice"][..], &["alice", "alice"], &["alice", "\u{1b}[2J"]] {
        let checked = check_new(&bench.core, &info, &custodians(wrong));
        assert_eq!(checked, Err(Code::Malformed.into()), "{wrong:?}");
    }
}

#[tokio::test]
async fn shares_that_have_unsealed_the_server_need_only_one_custodian_for_the_test() {
    let (bench, mut new) = (bench().await, slot("new", false));
    assert!(describe_missing_test(&new).1.contains("2 custodians"));
    new.is_opened = true;
    let refused = check_removal(&bench.core, &[slot("former", true), new], "former");
    let message = format!("{refused:?}");
    assert!(message.contains("have opened it, but"), "{message}");
    assert!(message.contains("have a custodian"), "{message}");
}

#[tokio::test]
async fn a_slot_that_gives_way_to_custodians_stays_on_record() {
    let (bench, slots) = (bench().await, [slot("former", true), slot("new", true)]);
    let (core, key) = (&bench.core, CustodiansRecord::name());
    let removed = || {
        let (_, record) = core
            .records
            .read_replaceable::<CustodiansRecord>(&key)
            .unwrap();
        Vec::from_iter(record.unwrap().removed.into_iter().map(|it| it.slot))
    };
    record_removal(core, &slots, "new").await.unwrap();
    record_removal(core, &slots[..1], "former").await.unwrap();
    assert!(removed().is_empty());
    for _ in 0..2 {
        record_removal(core, &slots, "former").await.unwrap();
    }
    assign(core, &[], "former", &[]).await.unwrap();
    assert_eq!(removed(), ["former"]);

    assign(core, &[], "new", &custodians(&["alice", "bob"]))
        .await
        .unwrap();
    let names = Vec::from_iter((0..REMOVED_SLOTS_MAX).map(|number| number.to_string()));
    for name in &names {
        record_removal(core, &slots, name).await.unwrap();
    }
    assert_eq!(removed(), names);
}
