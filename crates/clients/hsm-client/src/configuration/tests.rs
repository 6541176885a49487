use std::path::Path;

use super::{Configuration, ConfigurationError, Endpoint, Trust};

fn read(text: &str) -> Result<Configuration, ConfigurationError> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pkcs11.toml");
    std::fs::write(&path, text).unwrap();
    let mut read = Configuration::read(&path)?;
    for endpoint in read
        .clusters
        .iter_mut()
        .flat_map(|cluster| &mut cluster.endpoints)
    {
        let Endpoint::Socket(socket) = endpoint else {
            continue;
        };
        if let Ok(beside) = socket.strip_prefix(folder.path()) {
            *socket = Path::new("BESIDE").join(beside);
        }
    }
    Ok(read)
}

#[test]
fn relative_sockets_are_resolved_against_the_file() {
    let key = "07".repeat(32);
    let text = format!(
        "[[cluster]]\nname = \"one\"\nsocket = \"a.sock\"\nkey = \"{key}\"\n\
         [[cluster]]\nname = \"two\"\nid = \"cluster-2\"\nsockets = [\"/run/b.sock\", \"c.sock\"]\naddress = \"hsm:2223\"\nkey = \"{key}\"\n"
    );
    let clusters = read(&text).unwrap().clusters;
    let socket = |path: &str| Endpoint::Socket(path.into());
    assert_eq!(clusters[0].endpoints, [socket("BESIDE/a.sock")]);
    assert_eq!(
        clusters[1].endpoints,
        [
            socket("/run/b.sock"),
            socket("BESIDE/c.sock"),
            Endpoint::Address {
                address: "hsm:2223".to_owned(),
                cluster: Some("cluster-2".to_owned()),
            },
        ]
    );
    assert_eq!(clusters[1].id.as_deref(), Some("cluster-2"));
    assert_eq!(
        (clusters[0].name.as_str(), &clusters[1].trust),
        ("one", &Trust::PinnedKey([7; 32]))
    );
}

#[test]
fn trust_defaults_to_the_same_user() {
    let clusters = read("[[cluster]]\nname = \"a\"\nsocket = \"b\"")
        .unwrap()
        .clusters;
    assert_eq!(clusters[0].trust, Trust::SameUser);
}

#[test]
fn errors_name_their_cause() {
    for (text, expected) in [
        (
            "[[cluster]]\nname = \"a\"\nsocket = \"b\"\nkey = \"07\"",
            "64 hex",
        ),
        ("[[cluster]]\nname = \"a\"", "must have a socket"),
        (
            "[[cluster]]\nname = \"a\"\naddress = \"b:1\"",
            "needs key or ca",
        ),
        (
            "[[cluster]]\nname = \"a\"\nsocket = \"b\"\nca = \"pkcs11.toml\"",
            "no PEM certificate",
        ),
        ("clusters = 1", "unknown field"),
    ] {
        let error = read(text).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert!(Configuration::read(Path::new("nowhere.toml")).is_err());
}

#[test]
fn pasted_addresses_and_fingerprints_are_normalized() {
    let file = |address: &str, key: &str| {
        read(&format!(
            "[[cluster]]\nname = 'a'\naddress = {address}\nkey = '{key}'"
        ))
    };
    let key = "ab".repeat(32);
    assert_eq!(
        file("' hsm '", &["AB"; 32].join(":")).unwrap(),
        file("'hsm:2223'", &key).unwrap()
    );
    for (address, expected) in [
        ("'https://hsm'", "without a scheme"),
        ("“hsm”", "line 3: the line has typographic"),
    ] {
        let error = file(address, &key).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_empty_variable_selects_the_default_file() {
    let path = |variable: &str| Configuration::path_from(Some(variable.into()));
    assert_eq!(path(""), Path::new("/etc/strongroom/pkcs11.toml"));
    assert_eq!(path("/run/other.toml"), Path::new("/run/other.toml"));
}

#[test]
fn a_slot_is_configured_or_positional_and_never_shared() {
    for (settings, expected) in [
        (["", ""], Ok([0, 1])),
        (["slot = 63", ""], Ok([63, 1])),
        (["slot = 64", ""], Err("a slot below 64")),
        (["slot = 1", "slot = 0"], Ok([1, 0])),
        (["slot = 1", ""], Err("both have slot 1")),
        (["", "slot = 0"], Err("both have slot 0")),
        (["", "slot = -1"], Err("line 8")),
    ] {
        let table = |slot| format!("[[cluster]]\nname = 'a'\nsocket = 'b'\n{slot}\n");
        match (read(&settings.map(table).concat()), expected) {
            (Ok(found), Ok(slots)) => {
                assert!(found.clusters.iter().map(|one| one.slot).eq(slots));
            }
            (Err(error), Err(text)) => assert!(error.to_string().contains(text), "{error}"),
            (found, _) => panic!("{settings:?}: {found:?}"),
        }
    }
}
