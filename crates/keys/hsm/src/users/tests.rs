//! The stored formats of a user.

use super::*;

fn verifier(byte: u8) -> Verifier {
    Verifier {
        costs: COSTS,
        salt: [byte; 16],
        hash: [byte; 32],
    }
}

fn stored_verifier(byte: u8) -> Vec<u8> {
    [&[0, 0, 0x20, 0, 0, 0, 0, 1, 0, 0, 0, 1][..], &[byte; 48]].concat()
}

#[test]
fn only_a_user_with_former_passwords_has_the_second_format() {
    let first = User::new((7, 9), Role::CryptoUser, "a".to_owned(), verifier(1));
    let user = (2..=4).fold(first, |user, byte| user.with_password(verifier(byte)));
    let fields = [
        vec![0, 0, 0, 7, 0, 0, 0, 9, 2, 0, 1, b'a', 0, 0],
        stored_verifier(4),
    ]
    .concat();
    let history = [vec![2], stored_verifier(3), stored_verifier(2)].concat();
    let cases = [
        (user.without_history(), [vec![1], fields.clone()].concat()),
        (user, [vec![2], fields, history].concat()),
    ];
    for (user, stored) in cases {
        assert_eq!(user.encode(), stored);
        assert_eq!(User::decode(&stored).unwrap().encode(), stored);
    }
}
