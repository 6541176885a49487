use age::pq;
use age::secrecy::ExposeSecret;
use bech32::{Bech32, Hrp};
use proptest::proptest;
use strongroom_base::Env;
use strongroom_crypto::exchange;
use strongroom_key_process::keys::seal::generate_shares;

use super::*;

fn encode(prefix: &str, key: &[u8]) -> String {
    bech32::encode::<Bech32>(Hrp::parse(prefix).unwrap(), key).unwrap()
}

fn parse(values: &[&str]) -> Result<Option<Custodians>, Error> {
    let values = Vec::from_iter(values.iter().map(|value| (*value).to_owned()));
    Custodians::parse("new", &values, Some(2))
}

#[test]
fn unusable_and_repeated_recipients_are_refused_without_being_shown() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let mut key = exchange::Recipient::generate().public();
    let alice = encode("age", &key);
    let (utf16, marked) = (folder.path().join("utf16"), format!("\u{feff}{alice}\r\n"));
    let bytes = Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes));
    std::fs::write(&utf16, bytes).unwrap();
    key[31] |= 0x80;
    let private = pq::Identity::generate().to_string();
    let private = private.expose_secret();
    for (value, expected) in [
        (alice.clone(), "same recipient"),
        (format!(" {} ", alice.to_uppercase()), "same recipient"),
        (file("a", &format!("# A\r\n{alice}\r\n")), "same recipient"),
        (format!("Public key: {alice}"), "same recipient"),
        (format!("{alice}\u{200b}"), "same recipient"),
        (
            file("f", &format!("Public key: {alice}\u{200b}\n")),
            "same recipient",
        ),
        (
            file("g", &format!("{}\r\n{}\r\n", &alice[..40], &alice[40..])),
            "same recipient",
        ),
        (utf16.to_str().unwrap().to_owned(), "same recipient"),
        (encode("age", &key), "not a valid"),
        (encode("age", &[0; 32]), "not a valid"),
        (alice[..61].to_owned(), "not a valid"),
        (encode("age1yubikey", &key), "not supported"),
        ("ssh-ed25519 AAAAC3Nz bob".to_owned(), "not supported"),
        (file("b", "ssh-rsa AAAAB3Nz bob\n"), "not supported"),
        (private.to_owned(), "private key"),
        (file("c", &format!("# {alice}\n{private}\n")), "private key"),
        (file("d", &format!("{alice}\n{alice}\n")), "exactly one"),
        (file("e", ""), "exactly one"),
        ("absent.pub".to_owned(), "readable file"),
    ] {
        let message = parse(&[&alice, &value]).err().unwrap().to_string();
        assert!(message.contains(expected), "{value}: {message}");
        assert!(!message.contains(&value), "{message}");
    }
    assert!(matches!(parse(&[&alice]), Err(Error::Count)));
}

#[test]
fn each_file_opens_only_for_its_custodian_and_is_never_replaced() {
    let identities = [pq::Identity::generate(), pq::Identity::generate()];
    let [alice, bob] = identities.each_ref().map(|it| it.to_public().to_string());
    let custodians = parse(&[&alice, &bob]).unwrap().unwrap();
    let shares = generate_shares(&[1; 16], 2, 2, &*Env::system().random).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let files = ShareFiles::create(&custodians, folder.path()).unwrap();
    let recorded = files.fill(&shares).unwrap();
    drop(files);
    assert!(recorded.iter().all(|it| it.recipient.contains("sha256:")));
    assert!(ShareFiles::check(&custodians, folder.path()).is_err());
    assert!(ShareFiles::create(&custodians, folder.path()).is_err());
    for (index, (name, _)) in custodians.files().enumerate() {
        let file = std::fs::read(folder.path().join(name)).unwrap();
        let expected = format!("{}\n", share_text(&shares[index]).unwrap().expose());
        let decrypted = age::decrypt(&identities[index], &file).unwrap();
        assert_eq!(decrypted, expected.as_bytes());
        assert!(age::decrypt(&identities[1 - index], &file).is_err());
    }
}

#[test]
fn empty_files_are_taken_over_only_after_their_command_has_ended() {
    let [alice, bob] = [(); 2].map(|()| encode("age", &exchange::Recipient::generate().public()));
    let custodians = parse(&[&alice, &bob]).unwrap().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let running = ShareFiles::create(&custodians, folder.path()).unwrap();
    assert!(ShareFiles::create(&custodians, folder.path()).is_err());
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 2);
    drop(running);

    let interrupted = tempfile::tempdir().unwrap();
    let (first, target) = (
        interrupted.path().join("new-share-1.age"),
        folder.path().join("empty"),
    );
    std::fs::write(&target, "").unwrap();
    std::os::unix::fs::symlink(&target, &first).unwrap();
    assert!(ShareFiles::create(&custodians, interrupted.path()).is_err());
    std::fs::rename(&target, &first).unwrap();
    ShareFiles::check(&custodians, interrupted.path()).unwrap();
    let files = ShareFiles::create(&custodians, interrupted.path()).unwrap();
    let shares = generate_shares(&[1; 16], 2, 2, &*Env::system().random).unwrap();
    files.fill(&shares).unwrap();
    let refusal = ShareFiles::check(&custodians, interrupted.path()).unwrap_err();
    assert!(refusal.to_string().contains("has no slot new"), "{refusal}");
}

proptest! {
    #[test]
    fn any_key_is_refused_or_can_be_encrypted_to(key: [u8; 32], text in "age1[a-z0-9]{0,70}") {
        for value in [encode("age", &key), text] {
            if let Ok(recipient) = Recipient::read(&value) {
                recipient.encrypt(b"share").unwrap();
            }
        }
    }
}
