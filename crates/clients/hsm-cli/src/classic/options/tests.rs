use super::Options;

fn check(usage: &'static str, line: &str) -> String {
    let words: Vec<&str> = line.split(' ').collect();
    match Options::parse(usage, &words) {
        Ok((options, rest)) => format!("{:?} {rest:?}", options.values).replace('"', ""),
        Err(failure) => failure.cause,
    }
}

#[test]
fn arguments_follow_the_usage_line_and_errors_repeat_no_word() {
    let (options, positional) = ("-s NAME [-p PASSWORD] [-hpswd]", "NAME PASSWORD [FILE]");
    for (usage, line, expected) in [
        (options, "-p -b -s a", "[(-p, -b), (-s, a)] []"),
        (options, "-p -hpswd -s a", "-p needs a value"),
        (options, "-s a -hpswd b -k", "[(-s, a), (-hpswd, )] [b, -k]"),
        (options, "-s a -secret", "An option is not supported"),
        (options, "-s a -s b", "-s is repeated"),
        (options, "-s a -p", "-p needs a value"),
        (options, "-p secret", "-s is missing"),
        (positional, "a -b", "[(NAME, a), (PASSWORD, -b)] []"),
        (positional, "a", "PASSWORD is missing"),
        ("NAME", "a b", "[(NAME, a)] [b]"),
    ] {
        assert_eq!(check(usage, line), expected, "{line}");
    }
}
