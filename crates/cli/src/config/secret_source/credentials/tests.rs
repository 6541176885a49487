use super::credentials;

/// What is read: id, secret and token.
fn read(text: &str) -> Option<(String, String, Option<String>)> {
    let found = credentials(text)?;
    let secret = String::from_utf8(found.secret_access_key.expose().clone()).unwrap();
    let token = found.session_token.map(|token| token.expose().clone());
    Some((found.access_key_id, secret, token))
}

#[test]
fn files_of_tools_and_of_shells_are_read() {
    let whole = Some(("AKIA".to_owned(), "s/+=".to_owned(), None));
    let of_session = Some(("ASIA".to_owned(), "s".to_owned(), Some("t==".to_owned())));
    for (text, wanted) in [
        (
            "[default]\naws_access_key_id = AKIA\naws_secret_access_key = s/+=\n",
            &whole,
        ),
        (
            "[other]\naws_access_key_id = no\naws_secret_access_key = no\n\
             [default]\r\naws_access_key_id=AKIA\r\naws_secret_access_key=s/+=\r\n",
            &whole,
        ),
        (
            "export AWS_ACCESS_KEY_ID=AKIA\nexport AWS_SECRET_ACCESS_KEY=s/+=\n",
            &whole,
        ),
        (
            "AWS_ACCESS_KEY_ID=ASIA\nAWS_SECRET_ACCESS_KEY=s\nAWS_SESSION_TOKEN=t==",
            &of_session,
        ),
        (
            "export AWS_ACCESS_KEY_ID=\"AKIA\"\r\nexport AWS_SECRET_ACCESS_KEY='s/+='\r\n",
            &whole,
        ),
        (
            "aws_access_key_id = AKIA # of the backup\naws_secret_access_key = s/+=\n",
            &whole,
        ),
        ("aws_access_key_id = AKIA\n", &None),
        ("aws_access_key_id = AKIA\naws_secret_access_key =\n", &None),
        (
            "[other]\naws_access_key_id = AKIA\naws_secret_access_key = s\n",
            &None,
        ),
        (
            "SET AWS_ACCESS_KEY_ID=AKIA\r$Env:AWS_SECRET_ACCESS_KEY=“s/+=”",
            &whole,
        ),
        (
            "[ default ] # a\naws_access_key_id=AKIA\t# b\naws_secret_access_key=s/+= ; c",
            &whole,
        ),
        (
            "[profile default]\naws_session_token=no\n[other\naws_access_key_id=no\n\
             [default]\naws_access_key_id=AKIA\naws_secret_access_key=s/+=",
            &whole,
        ),
        ("", &None),
    ] {
        assert_eq!(read(text), *wanted, "{text}");
    }
}
