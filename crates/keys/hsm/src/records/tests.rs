//! The stored format of records, and the detection of tampering.

use strongroom_base::{Secret, hex};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, class};

use super::*;

/// Makes salts deterministic.
struct Fixed;

impl Random for Fixed {
    fn fill(&self, out: &mut [u8]) {
        out.fill(5);
    }
}

fn certificate(handle: u64) -> Record {
    let mut set = AttributeSet::default();
    set.set_number(cka::CLASS, class::CERTIFICATE);
    set.set(cka::LABEL, b"one".as_slice());
    let object = Object::new(handle, 3, &set, b"token".to_vec()).unwrap();
    Record::Object(Arc::new(object))
}

#[test]
fn the_object_encoding_is_stable() {
    let Record::Object(object) = certificate(9) else {
        unreachable!("created above");
    };
    let expected = concat!(
        "01",
        "00000003",
        "0017",
        "00000000000800000000000000010000",
        "0003",
        "0003",
        "6f6e65",
        "0005",
        "746f6b656e",
    );
    assert_eq!(hex::encode(&object.encode()), expected);
}

#[test]
fn records_open_only_under_their_own_id() {
    let key = SealingKey::new(&Secret::new([1; 32]));
    let record = certificate(9);
    let sealed = record.seal(&key, &Fixed);
    assert_eq!(
        sealed.first_chunk::<25>(),
        Some(&{
            let mut identity = [5; 25];
            identity[0] = 1;
            identity
        })
    );
    assert!(Record::open(&key, 9, &sealed).is_ok());
    assert!(Record::open(&key, 10, &sealed).is_err());
    let other = SealingKey::new(&Secret::new([2; 32]));
    assert!(Record::open(&other, 9, &sealed).is_err());
    for index in 0..sealed.len() {
        let mut changed = sealed.clone();
        changed[index] ^= 1;
        assert!(Record::open(&key, 9, &changed).is_err(), "{index}");
    }
}

#[test]
fn the_root_is_independent_of_record_order() {
    let key = HmacSha256::new(b"key");
    let (one, two): (Identity, Identity) = ([1; 25], [2; 25]);
    let both = Root::default().with(&key, 1, &one).with(&key, 2, &two);
    let reverse = Root::default().with(&key, 2, &two).with(&key, 1, &one);
    assert_eq!(both, reverse);
    assert_ne!(
        both,
        Root::default().with(&key, 2, &one).with(&key, 1, &two)
    );
    assert_eq!(
        both.without(&key, 2, &two),
        Root::default().with(&key, 1, &one)
    );
}

#[test]
fn objects_are_found_by_attribute() {
    let mut records = Records::default();
    for handle in 1..=5 {
        records.put(certificate(handle), [0; 25]);
    }
    let find = |records: &Records, label: &[u8], after| -> Vec<u64> {
        let mut template = AttributeSet::default();
        template.set(cka::LABEL, label);
        let template = template.encode();
        let found = records.matching(Attributes::from_encoded(&template), after);
        found.map(|object| object.handle).collect()
    };
    assert_eq!(find(&records, b"one", 0), [1, 2, 3, 4, 5]);
    assert_eq!(find(&records, b"one", 3), [4, 5]);
    assert_eq!(find(&records, b"two", 0), []);
    records.remove(4);
    assert_eq!(find(&records, b"one", 3), [5]);
}
