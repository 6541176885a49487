use proptest::prelude::*;

use super::Location;

#[test]
fn addresses_are_normalized() {
    for (text, expected) in [
        ("etcd://a:1,b:2/keys", "etcd://a:1,b:2/keys"),
        (" etcd://a, b/keys/\n", "etcd://a:2379,b:2379/keys"),
        ("etcd://[::1]:7/a.b_c-d", "etcd://[::1]:7/a.b_c-d"),
    ] {
        assert_eq!(text.parse::<Location>().unwrap().to_string(), expected);
    }
}

#[test]
fn invalid_addresses_are_rejected_with_their_cause() {
    for (text, cause) in [
        ("a:1/keys", "does not begin"),
        ("etcd://https://a:1/keys", "has a scheme"),
        ("etcd://a:1", "no prefix"),
        ("etcd://a:1/", "no prefix"),
        ("etcd://a:1/outer/inner", "the prefix must"),
        ("etcd://a:1/keys?tls=1", "the prefix must"),
        ("etcd:///keys", "not a host"),
        ("etcd://a:1,/keys", "not a host"),
        ("etcd://a:0/keys", "not a host"),
        ("etcd://a:65536/keys", "not a host"),
        ("etcd://root:hunter2@a:1/keys", "user name"),
    ] {
        let message = text.parse::<Location>().unwrap_err().to_string();
        assert!(message.contains(cause), "{text}: {message}");
        assert!(!message.contains("hunter2"));
    }
}

#[test]
fn only_loopback_addresses_count_as_loopback() {
    for (host, expected) in [
        ("127.0.0.2", true),
        ("[::1]", true),
        ("localhost", true),
        ("0.0.0.0", false),
        ("127.0.0.1.example.com", false),
        ("localhost.example.com", false),
    ] {
        let location: Location = format!("etcd://{host}:1/keys").parse().unwrap();
        assert_eq!(location.members[0].is_loopback(), expected, "{host}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn accepted_addresses_survive_a_round_trip(rest in r"[a1:,\[\]@ é.]{0,10}/[a/ ]{0,3}") {
        if let Ok(location) = format!("etcd://{rest}").parse::<Location>() {
            prop_assert_eq!(location.to_string().parse(), Ok(location));
        }
    }
}
