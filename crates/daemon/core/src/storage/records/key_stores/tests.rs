use strongroom_base::{Secret, hex};

use super::*;
use crate::storage::records::Record;

/// The version, an array of eight, the account, the Region, the id `i`, the name `n` and the time 5.
const START: &str = "01886c3131313132323232333333336975732d656173742d316169616e05";
const KEY: &str = "11111111-1111-4111-8111-111111111111";

fn check<R: Record>(record: &R, expected: &str) {
    let bytes = record.to_bytes();
    assert_eq!(hex::encode(&bytes), expected);
    assert_eq!(R::from_bytes(&bytes).unwrap().to_bytes(), bytes);
}

fn secret(text: &str) -> SecretText {
    Secret::new(text.to_owned()).into()
}

fn store(state: ConnectionState, error_code: Option<&str>, backend: Backend) -> KeyStoreRecord {
    KeyStoreRecord {
        account: "111122223333".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: "i".into(),
        name: "n".into(),
        created: Millis(5),
        state,
        error_code: error_code.map(Into::into),
        backend,
    }
}

#[test]
fn stores_have_fixed_bytes() {
    let cluster = Backend::Cluster(ClusterSettings {
        cluster: "c".into(),
        cluster_key: vec![9],
        trust_anchor: "t".into(),
        password: secret("p"),
        password_state: PasswordState::Rejected,
        next_password: Some(secret("q")),
    });
    let record = store(ConnectionState::Failed, Some("E"), cluster);
    check(
        &record,
        &format!("{START}046145820181866163410961746170036171"),
    );
    let proxy = Backend::Proxy(ProxySettings {
        endpoint: "e".into(),
        path: "p".into(),
        access_key_id: "a".into(),
        secret_access_key: secret("s"),
        vpc_service: Some(VpcService {
            name: "v".into(),
            owner: "o".into(),
        }),
    });
    let record = store(ConnectionState::Connected, None, proxy);
    check(
        &record,
        &format!("{START}03f6820281856165617061616173826176616f"),
    );
    let token = Backend::Token(TokenSettings {
        cluster: "c".into(),
        trust_anchor: Some("t".into()),
    });
    let record = store(ConnectionState::Connected, None, token);
    check(&record, &format!("{START}03f68203818261636174"));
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
