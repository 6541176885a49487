use super::{Error, Kind, contents, private_key};

const PUBLIC: &str = "-----BEGIN PUBLIC KEY-----\nQUJD\nREVG\n-----END PUBLIC KEY-----\n";

#[test]
fn blocks_are_read_and_never_repaired() {
    let private = PUBLIC.replace("PUBLIC", "PRIVATE");
    let cases: [(String, Result<usize, Error>); 16] = [
        (PUBLIC.to_owned(), Ok(1)),
        (PUBLIC.trim_end().to_owned(), Ok(1)),
        (PUBLIC.replace('\n', "\r\n"), Ok(1)),
        (PUBLIC.replace("QUJD\n", "QUJD"), Ok(1)),
        (format!("a comment\n{PUBLIC}{private}b\n{PUBLIC}"), Ok(2)),
        (String::new(), Ok(0)),
        (PUBLIC.replace("PUBLIC KEY", "UNKNOWN"), Ok(0)),
        (format!("{PUBLIC}  {PUBLIC}"), Err(Error::MisplacedBegin)),
        (
            format!("-----BEGIN PUBLIC KEY-----\nQUJD\n{PUBLIC}"),
            Err(Error::MissingEnd),
        ),
        (PUBLIC.trim_end().repeat(2), Err(Error::MisplacedBegin)),
        (PUBLIC.replace('\n', ""), Err(Error::MissingEnd)),
        (PUBLIC.replace('\n', " "), Err(Error::MissingEnd)),
        (PUBLIC.replace("END PUBLIC", "END"), Err(Error::MissingEnd)),
        (PUBLIC.replace('\n', "\\n"), Err(Error::MalformedBegin)),
        (PUBLIC.replace('Q', "*"), Err(Error::InvalidBase64)),
        (PUBLIC.replace('Q', "Q\u{200b}"), Err(Error::InvalidBase64)),
    ];
    for (text, expected) in cases {
        let expected = expected.map(|count| vec![b"ABCDEF".to_vec(); count]);
        assert_eq!(contents(&text, Kind::PublicKey), expected, "{text:?}");
    }
}

#[test]
fn a_private_key_is_found_unless_it_is_encrypted() {
    let labelled = |label: &str| PUBLIC.replace("PUBLIC KEY", label);
    let rsa = labelled("RSA PRIVATE KEY");
    let with_header = rsa.replace("QUJD", "Proc-Type: 4,ENCRYPTED\n\nQUJD");
    let with_parameters = [labelled("EC PARAMETERS"), labelled("EC PRIVATE KEY")].concat();
    for (text, expected) in [
        (labelled("PRIVATE KEY"), Ok(())),
        (rsa, Ok(())),
        (with_parameters, Ok(())),
        (PUBLIC.to_owned(), Err(Error::NoPrivateKey)),
        (labelled("ENCRYPTED PRIVATE KEY"), Err(Error::EncryptedKey)),
        (with_header, Err(Error::EncryptedKey)),
    ] {
        let found = private_key(&text).map(|key| key.secret_der().to_vec());
        assert_eq!(found, expected.map(|()| b"ABCDEF".to_vec()), "{text:?}");
    }
}
