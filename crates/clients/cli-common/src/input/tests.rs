use proptest::prelude::*;
use strongroom_aws::time::typed;

use super::*;

#[test]
fn base64_may_be_wrapped_unpadded_or_url_safe() {
    for text in ["+/8=", "+/\r\n 8=\n", "+/8", "-_8", "\"+/8=\""] {
        assert_eq!(base64(text), Some(vec![0xfb, 0xff]), "{text}");
    }
    assert_eq!(base64("+/8=+/8="), None);
}

#[test]
fn urls_need_a_scheme_and_domains_have_none() {
    assert_eq!(url(" HTTP://host:1/\r").unwrap(), "http://host:1/");
    assert!(url("host:1").unwrap_err().contains("http://"));
    assert_eq!(domain("*.S3.example").unwrap(), "s3.example");
    assert!(domain("https://s3.example").is_err());
}

#[test]
fn ambiguous_input_is_refused() {
    assert_eq!(standard_base64(" +/\r\n 8=\n"), Some(vec![0xfb, 0xff]));
    for text in ["pay Bob 10", "release-2030", "abc"] {
        assert_eq!(standard_base64(text), None, "{text}");
    }
    assert_eq!(typed::duration("86,400s"), None);
    assert!(listen(":4599").unwrap_err().contains("0.0.0.0:4599"));
    assert_eq!(
        address::remote("fd00::a:b", Some(1)).unwrap(),
        "[fd00::a:b]:1"
    );
}

#[test]
fn booleans_are_case_insensitive() {
    for (word, expected) in [("False", Some(false)), ("TRUE", Some(true)), ("2", None)] {
        let flag = Arg::new("flag").value_parser(clap::value_parser!(bool));
        let matches = relax_command(Command::new("test").arg(flag))
            .try_get_matches_from(["test", word])
            .ok();
        let value = matches.and_then(|matches| matches.get_one::<bool>("flag").copied());
        assert_eq!(value, expected, "{word}");
    }
}

proptest! {
    #[test]
    fn no_input_causes_a_panic(text in r#"(2030-01-31)?([0-9a-fTZ:/@\[\]"~ \n+-]|\PC){0,99}"#) {
        let _addresses = (listen(&text), address::remote(&text, None), url(&text));
        let _bytes = (base64(&text), input::hex(&text));
        let _times = (typed::time(&text), typed::duration(&text));
    }
}
