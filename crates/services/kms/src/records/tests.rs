use strongroom_base::{Secret, hex};
use strongroom_core::storage::records::Record;

use super::*;

/// The version, an array of eight, the account, the Region, the id `i`, the name `n` and the time 5.
const START: &str = "01886c3131313132323232333333336975732d656173742d316169616e05";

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
