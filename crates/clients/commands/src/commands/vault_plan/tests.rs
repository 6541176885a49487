//! The rules of Vault's policies. `conformance/secrets/test_vault_plan.py` compares them with OpenBao.

use super::acl::{Acl, Rule, Target, parse};
use super::{Plan, Step};

const READ: &str = r#"{ capabilities = ["read"] }"#;
const DENY: &str = r#"{ capabilities = ["deny"] }"#;
const LIST: &str = r#"{ capabilities = ["list"] }"#;
const LIMITED: &str = r#"{ capabilities = ["read"] allowed_parameters = { "version" = [1] } }"#;

fn rules(blocks: &[(&str, &str)]) -> Vec<Rule> {
    let blocks = blocks
        .iter()
        .map(|(path, body)| format!("path \"{path}\" {body}\n"));
    parse("p", &blocks.collect::<String>()).unwrap()
}

#[test]
fn a_folder_is_allowed_only_if_every_path_below_it_is() {
    for (blocks, of_path, of_folder) in [
        (&[("kv/a/*", READ)][..], true, true),
        (&[("/kv/*", READ)], true, true),
        (&[("+/a*", READ)], true, true),
        (&[("kv/a/+", READ)], true, false),
        (&[("kv/a/b*", READ)], true, false),
        (&[("kv/a", READ)], false, false),
        (&[("kv/a/*", READ), ("kv/a/*", LIST)], true, true),
        (&[("kv/a/*", READ), ("kv/a/*", DENY)], false, false),
        (&[("kv/a/*", READ), ("kv/*", DENY)], true, true),
        (&[("kv/a/*", READ), ("kv/+/b", DENY)], true, true),
        (&[("kv/*", READ), ("kv/+/b", LIST)], false, false),
        (&[("kv/a/*", READ), ("kv/a/c/d", LIST)], true, false),
        (&[("kv/a/*", READ), ("kv/a/b", LIMITED)], false, false),
        (&[("kv/{{identity.entity.name}}/*", READ)], false, false),
        (&[("kv/a/*", READ), ("kv/{{x}}/*", DENY)], false, false),
    ] {
        let acl = Acl(rules(blocks));
        let found =
            [Target::Path("kv/a/b"), Target::Below("kv/a/")].map(|it| acl.allows(it, "read"));
        assert_eq!(found, [of_path, of_folder], "{blocks:?}");
    }
}

#[test]
fn a_rule_that_only_some_tokens_have_only_takes_away() {
    for (own, other, expected) in [
        (("kv/*", LIST), ("kv/*", READ), false),
        (("kv/*", LIST), ("kv/a", READ), false),
        (("kv/*", READ), ("kv/*", LIST), true),
        (("kv/*", READ), ("kv/*", DENY), false),
        (("kv/*", READ), ("kv/a", LIST), false),
        (("kv/a", READ), ("kv/*", DENY), true),
    ] {
        let mut all = rules(&[own, other]);
        all[1].is_certain = false;
        assert_eq!(
            Acl(all).allows(Target::Path("kv/a"), "read"),
            expected,
            "{own:?} {other:?}"
        );
    }
    let mut all = rules(&[("kv/a", READ)]);
    all.push(Rule::unknown("q"));
    assert!(!Acl(all).allows(Target::Path("kv/a"), "read"));
}

#[test]
fn every_form_of_a_policy_is_read_whole_or_not_at_all() {
    for text in [
        "# a\npath \"a\" { policy = \"read\" } // b\n/* c */ path \"b\" { capabilities = [\"deny\",] }",
        r#"{"path": {"a": {"capabilities": ["read"]}, "b": {"capabilities": ["deny"]}}}"#,
        r#"{"path": [{"a": {"capabilities": ["read"]}}], "path": {"\u0062": {"policy": "deny"}}}"#,
    ] {
        let found = parse("p", text).unwrap();
        let found: Vec<_> = found
            .iter()
            .map(|rule| (&*rule.path, rule.is_denial()))
            .collect();
        assert_eq!(found, [("a", false), ("b", true)], "{text}");
        for (end, _) in text.char_indices() {
            assert!(parse("p", &text[..end]).is_none_or(|rules| rules.len() < 2));
        }
    }
    let deep = format!("path = {}", "[".repeat(100_000));
    for text in [
        "path \"${a}\" {}",
        "other = 1",
        "path \"a\" { comment = <<E\nE\n }",
        "/* a",
        "}",
        &deep,
    ] {
        assert!(parse("p", text).is_none(), "{text:.40}");
    }
}

#[test]
fn text_of_the_source_stays_in_a_comment() {
    let mut plan = Plan::default();
    plan.leave("a\nb", "c\rd\ne");
    plan.steps.push(Step {
        about: "f\ng".to_owned(),
        commands: Vec::new(),
    });
    let script = plan.script();
    let commands = script
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    assert_eq!(commands.collect::<Vec<_>>(), ["set -e"]);
}
