use std::path::PathBuf;

use strongroom_hsm_client::{Configuration, Endpoint, Trust};

use super::{Action, AddCluster, Arguments, with_port};

fn run(path: &std::path::Path, action: Action) -> Result<(), String> {
    let config = Some(path.to_owned());
    let result = Arguments { action, config }.run();
    result.map(drop).map_err(|error| error.to_string())
}

fn new(id: &str, address: &str) -> AddCluster {
    AddCluster {
        cluster_id: id.to_owned(),
        name: None,
        address: vec![address.to_owned()],
        hsm_ca_cert: None,
        client_cert_hsm_tls_file: None,
        client_key_hsm_tls_file: None,
        label: None,
        slot: None,
        replace: None,
        enable_key_availability_check: false,
    }
}

fn remove(id: &str) -> Action {
    Action::RemoveCluster {
        cluster_id: id.to_owned(),
    }
}

#[test]
fn adding_and_removing_clusters_preserves_the_rest_of_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pkcs11.toml");
    run(&path, Action::AddCluster(new("one", "/run/one.sock"))).unwrap();
    let first = std::fs::read_to_string(&path).unwrap();
    let first = format!("# Mine.\n{first}# Also mine.\n");
    std::fs::write(&path, &first).unwrap();
    run(&path, Action::AddCluster(new("two", "/run/two"))).unwrap();
    let clusters = Configuration::read(&path).unwrap().clusters;
    let endpoints: Vec<_> = clusters.iter().map(|cluster| &cluster.endpoints).collect();
    let socket = |path: &str| vec![Endpoint::Socket(PathBuf::from(path))];
    assert_eq!(endpoints, [&socket("/run/one.sock"), &socket("/run/two")]);
    assert_eq!(clusters[0].trust, Trust::SameUser);
    assert!(run(&path, Action::AddCluster(new("two", "/run/x"))).is_err());
    run(&path, remove("two")).unwrap();
    assert_eq!(
        std::fs::read_to_string(&path).unwrap().trim_end(),
        format!("# Slot 1 is reserved for the removed cluster \"two\"\n{first}").trim_end()
    );
    assert!(run(&path, remove("two")).is_err());
}

#[test]
fn an_invalid_configuration_is_not_written() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pkcs11.toml");
    run(&path, Action::AddCluster(new("one", "/run/one.sock"))).unwrap();
    let before = std::fs::read_to_string(&path).unwrap();
    // A TCP address needs a key or CA that authenticates the HSM.
    let error = run(&path, Action::AddCluster(new("two", "hsm.example"))).unwrap_err();
    assert!(error.contains("needs key or ca"), "{error}");
    assert_eq!(std::fs::read_to_string(&path).unwrap(), before);
}

#[test]
fn addresses_default_to_the_aws_port() {
    for (address, expected) in [
        ("10.0.0.1", "10.0.0.1:2223"),
        ("hsm:99", "hsm:99"),
        ("[::1]", "[::1]:2223"),
        ("[::1]:99", "[::1]:99"),
    ] {
        assert_eq!(with_port(address).ok().unwrap(), expected);
    }
}

#[test]
fn clusters_keep_their_slots_when_others_come_and_go() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pkcs11.toml");
    let table = |name| format!("[[cluster]] # Mine.\r\nname = '{name}'\r\nsocket = 's'\r\n");
    std::fs::write(&path, ["a", "b", "c"].map(table).concat()).unwrap();
    let add = |name, slot| {
        let added = new(name, "/run/s");
        Action::AddCluster(AddCluster { slot, ..added })
    };
    for (action, succeeds, expected) in [
        (remove("a"), true, "b1 c2"),
        (add("d", None), true, "b1 c2 d3"),
        (add("e", Some(2)), false, "b1 c2 d3"),
        (add("e", Some(0)), true, "b1 c2 d3 e0"),
        (remove("c"), true, "b1 d3 e0"),
        (remove("d"), true, "b1 e0"),
        (add("f", None), true, "b1 e0 f4"),
        (add("d", None), true, "b1 e0 f4 d3"),
        (add("a", None), true, "b1 e0 f4 d3 a5"),
        (remove("a"), true, "b1 e0 f4 d3"),
        (remove("f"), true, "b1 e0 d3"),
        (add("g", None), true, "b1 e0 d3 g6"),
    ] {
        assert_eq!(run(&path, action).is_ok(), succeeds, "{expected}");
        let clusters = Configuration::read(&path).unwrap().clusters;
        let found = clusters
            .iter()
            .map(|one| format!("{}{}", one.name, one.slot));
        assert_eq!(found.collect::<Vec<_>>().join(" "), expected);
    }
}

#[test]
fn the_successor_of_all_clusters_is_in_the_first_slot() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pkcs11.toml");
    for names in [&["a"][..], &["b", "c"], &["d"]] {
        for name in names {
            run(&path, Action::AddCluster(new(name, "/run/hsm"))).unwrap();
        }
        assert_eq!(Configuration::read(&path).unwrap().clusters[0].slot, 0);
        for name in names {
            run(&path, remove(name)).unwrap();
        }
    }
}
