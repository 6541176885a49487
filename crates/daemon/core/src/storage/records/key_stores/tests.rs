use strongroom_base::hex;

use super::*;
use crate::storage::records::Record;

const KEY: &str = "11111111-1111-4111-8111-111111111111";

fn check<R: Record>(record: &R, expected: &str) {
    let bytes = record.to_bytes();
    assert_eq!(hex::encode(&bytes), expected);
    assert_eq!(R::from_bytes(&bytes).unwrap().to_bytes(), bytes);
}

#[test]
fn references_to_keys_have_fixed_bytes() {
    let (key, text) = (|| KEY.parse().unwrap(), hex::encode(KEY.as_bytes()));
    check(
        &KeyStoreKeyRecord { key: key() },
        &format!("01817824{text}"),
    );
    let discarded = DiscardedHsmKeyRecord {
        key: key(),
        handle: 9,
        token_key: None,
    };
    check(&discarded, &format!("01827824{text}09"));
    let in_token = DiscardedHsmKeyRecord {
        key: key(),
        handle: 0,
        token_key: Some([7; 16]),
    };
    check(&in_token, &format!("01837824{text}0050{}", "07".repeat(16)));
    let object = Box::new(TokenKey {
        name: [7; 16],
        public_key: vec![9],
        offer: None,
    });
    let mut adopted = object.clone();
    adopted.offer = Some("x".into());
    for (backing_key, expected) in [
        (
            BackingKey::Token(adopted),
            "82616982038183500707070707070707070707070707070741096178",
        ),
        (BackingKey::Handle(9), "82616982018109"),
        (BackingKey::External("x".into()), "8261698202816178"),
        (
            BackingKey::Token(object),
            "8261698203818250070707070707070707070707070707074109",
        ),
    ] {
        let link = KeyStoreLink {
            store: "i".into(),
            backing_key,
        };
        assert_eq!(hex::encode(&minicbor::to_vec(link).unwrap()), expected);
    }
}
