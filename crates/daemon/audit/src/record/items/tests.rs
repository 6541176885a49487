use proptest::prelude::{any, proptest};
use strongroom_base::hex;

use super::{Item, NUMBERS, put, take, take_with_bytes};

fn check(item: Item<'_>, golden: &str) {
    let mut bytes = Vec::new();
    put(&mut bytes, item);
    assert_eq!(hex::encode(&bytes), golden, "{item:?}");
    let mut input = bytes.as_slice();
    assert_eq!(take_with_bytes(&mut input), Some((item, bytes.as_slice())));
    assert!(input.is_empty());
    for length in 0..bytes.len() {
        assert_eq!(
            take(&mut &bytes[..length]),
            None,
            "{item:?} of {length} bytes"
        );
    }
}

#[test]
fn the_bytes_of_items_are_these() {
    let (id, digest, long) = ([0x11; 16], [0x22; 32], [b'x'; 300]);
    check(Item::Text(b""), "00");
    check(Item::Text(b"ab"), "026162");
    check(Item::Text(&long[..63]), &format!("3f{}", "78".repeat(63)));
    check(Item::Text(&long[..64]), &format!("c040{}", "78".repeat(64)));
    check(Item::Text(&long), &format!("c0ac02{}", "78".repeat(300)));
    check(Item::Word(0), "40");
    check(Item::Word(31), "5f");
    check(Item::Word(32), "6000");
    check(Item::Word(NUMBERS - 1), "7fff");
    check(Item::Entry(0), "80");
    check(Item::Entry(31), "9f");
    check(Item::Entry(32), "a000");
    check(Item::Entry(300), "a10c");
    check(Item::Entry(NUMBERS - 1), "bfff");
    check(Item::Uuid(&id), &format!("c1{}", "11".repeat(16)));
    check(Item::MultiRegionId(&id), &format!("c2{}", "11".repeat(16)));
    check(Item::KeyArn(&id), &format!("c3{}", "11".repeat(16)));
    check(
        Item::MultiRegionKeyArn(&id),
        &format!("c4{}", "11".repeat(16)),
    );
    check(Item::Digest(&digest), &format!("c5{}", "22".repeat(32)));
    check(Item::Account(0), "c60000000000");
    check(Item::Account(999_999_999_999), "c6e8d4a50fff");
    check(Item::Integer(0), "c700");
    check(Item::Integer(-1), "c701");
    check(Item::Integer(64), "c78001");
    check(Item::Integer(i64::MAX), "c7feffffffffffffffff01");
    check(Item::Integer(i64::MIN), "c7ffffffffffffffffff01");
    check(Item::Absent, "c8");
    check(Item::Bool(false), "c9");
    check(Item::Bool(true), "ca");
    check(Item::List(0), "d0");
    check(Item::List(15), "df");
    check(Item::List(16), "cb10");
    check(Item::Object(0), "e0");
    check(Item::Object(15), "ef");
    check(Item::Object(200), "ccc801");
}

#[test]
fn other_bytes_are_none() {
    for bytes in [
        // Twelve digits at most.
        "c6e8d4a51000",
        // More bits than a number has, and more groups.
        "c7ffffffffffffffffff02",
        "c7ffffffffffffffffffff01",
        "cd",
        "ce",
        "cf",
        "f0",
        "ff",
    ] {
        let bytes = hex::decode(bytes).unwrap();
        assert_eq!(take(&mut bytes.as_slice()), None, "{bytes:02x?}");
    }
}

proptest! {
    #[test]
    fn what_is_taken_is_a_part_of_what_is_there(bytes in any::<Vec<u8>>()) {
        let mut input = bytes.as_slice();
        let mut length = 0;
        while let Some((_, taken)) = take_with_bytes(&mut input) {
            assert_eq!(taken, &bytes[length..length + taken.len()]);
            length += taken.len();
        }
    }

    #[test]
    fn numbers_come_back(value in any::<i64>(), members in any::<u64>()) {
        for item in [Item::Integer(value), Item::List(members), Item::Object(members)] {
            let mut bytes = Vec::new();
            put(&mut bytes, item);
            assert_eq!(take(&mut bytes.as_slice()), Some(item));
        }
    }
}
