use super::*;

#[test]
fn words_are_quoted_where_a_shell_would_read_them_otherwise() {
    for (text, expected) in [
        ("alias/x", "alias/x"),
        ("https://größe:4599", "https://größe:4599"),
        ("https://[::1]", "'https://[::1]'"),
        ("~/a b", "'~/a b'"),
        ("/$x`y`", "'/$x`y`'"),
        ("", "''"),
        ("$(rm)", "'$(rm)'"),
        ("it's", r"'it'\''s'"),
    ] {
        assert_eq!(quoted(text), expected);
    }
}

fn target() -> Target {
    let (api, local) = ([ENDPOINT_URL, REGION], [CONFIG, DATA]);
    let grammar = [
        ("key", vec![]),
        ("key enable", api.to_vec()),
        ("status", local.to_vec()),
        ("audit list", [api, local].concat()),
    ];
    let owned = |(words, options): (&str, Vec<&str>)| {
        let options = options.into_iter().map(str::to_owned);
        (words.to_owned(), options.collect())
    };
    Target {
        options: vec![
            (ENDPOINT_URL, "https://[::1]".into()),
            (REGION, "r".into()),
            (CONFIG, "/c".into()),
        ],
        grammar: grammar.into_iter().map(owned).collect(),
    }
}

#[test]
fn each_command_gets_the_options_that_it_accepts_and_lacks() {
    // The placeholders mark the additions.
    let additions = [
        ("{url}", " --endpoint-url 'https://[::1]'"),
        ("{region}", " --region r"),
        ("{config}", " --config /c"),
    ];
    for marked in [
        "run `strongroom key enable k{url}{region}`, and see `strongroom status --all{config}`",
        "enable it: strongroom key enable arn:aws:kms:eu-west-1:1:key/k{url}\nnext",
        "first\n  aws iam list-users{url}{region}  # a comment",
        "test \"$(aws sts get-caller-identity{url}{region})\" = 1 && aws a b --region=x{url}",
        "strongroom audit list --from 1{url}{region} && strongroom status{config}",
        "strongroom key enable{url}{region} -- '-k: aws a b'",
        "run `strongroom status{config}` on it, and 'strongroom status' on the leader",
        "run `strongroom status --data d` or `strongroom key enable --help`",
        "`strongroom key` and `strongroom unknown` take none, and the aws kms commands are prose",
    ] {
        let fill = |is_filled: bool| {
            additions
                .iter()
                .fold(marked.to_owned(), |text, (mark, it)| {
                    text.replace(mark, if is_filled { it } else { "" })
                })
        };
        assert_eq!(target().direct(&fill(false)), fill(true));
    }
    let local = target().without(ENDPOINT_URL).without(REGION);
    assert_eq!(
        local.direct("strongroom audit list"),
        "strongroom audit list --config /c"
    );
}

#[test]
fn no_value_ends_its_command_or_keeps_it_from_being_directed() {
    for value in [
        "é' && aws a b",
        "a --endpoint-url b",
        "--profile",
        "`aws a b`",
        r"\' #)",
        "\naws a b",
    ] {
        let command = Command::aws("a b", "x").option("name", value).to_string();
        let expected = format!("{command} --endpoint-url 'https://[::1]'");
        assert_eq!(target().direct(&command), expected);
    }
}
