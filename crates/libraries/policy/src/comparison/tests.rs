use serde_json::{Value, json};

use super::allows_more;
use crate::{
    Caller, CallerKind, Case, CompiledPolicy, Context, Grammar, MapContext, Policy, Resource,
    ResourcePolicy, Undetermined, Values, decide,
};

const KEYS: [&str; 2] = ["aws:SecureTransport", "aws:MultiFactorAuthPresent"];

struct Unknown;

impl Context for Unknown {
    fn values(&self, _: &str) -> Result<Values<'_>, Undetermined> {
        Err(Undetermined)
    }
}

/// Returns every policy of one Allow and at most one Deny, each under any subset of [`KEYS`].
fn policies() -> Vec<CompiledPolicy> {
    let statement = |effect: &str, action: &str, keys: &[&str]| {
        let mut statement = json!({"Effect": effect, "Action": action, "Resource": "*"});
        for key in keys {
            statement["Condition"]["Bool"][*key] = "true".into();
        }
        statement
    };
    let variants = |effect: &str| -> Vec<Value> {
        let subsets = [&KEYS[..0], &KEYS[..1], &KEYS[1..], &KEYS[..]];
        let relevant = subsets.map(|keys| statement(effect, "iam:*", keys));
        [&relevant[..], &[statement(effect, "kms:*", &[])]].concat()
    };
    let mut policies = Vec::new();
    for allow in variants("Allow") {
        for deny in variants("Deny") {
            let text = json!({"Statement": [allow, deny]}).to_string();
            policies.push(CompiledPolicy::new(
                &Policy::parse(&text, Grammar::Identity).unwrap(),
            ));
        }
    }
    policies
}

fn with_case<T>(
    policy: &CompiledPolicy,
    context: &dyn Context,
    ask: impl FnOnce(&Case<'_>) -> T,
) -> T {
    let account = "111122223333".parse().unwrap();
    ask(&Case {
        action: "iam:PutUserPolicy",
        resource: Resource {
            arn: None,
            owner: account,
        },
        caller: &Caller {
            account,
            arn: "arn:aws:iam::111122223333:user/a",
            kind: CallerKind::User { id: "AIDA" },
        },
        context,
        guardrails: &[],
        resource_policy: ResourcePolicy::None,
        identity: &[policy],
        boundary: None,
        session: None,
        grants: &[],
    })
}

#[test]
fn every_change_that_allows_another_request_is_found_and_no_repetition() {
    let requests = [0, 1, 2, 3].map(|bits| {
        let mut context = MapContext::new();
        for (place, key) in KEYS.iter().enumerate() {
            context.set_one(key, ((bits >> place) & 1 == 1).to_string());
        }
        context
    });
    let policies = policies();
    for (old, before) in policies.iter().enumerate() {
        for (new, after) in policies.iter().enumerate() {
            let is_gained = requests.iter().any(|request| {
                let [was, is] =
                    [before, after].map(|policy| with_case(policy, request, decide).is_allowed());
                is && !was
            });
            let is_found = with_case(before, &Unknown, |before| {
                with_case(after, &Unknown, |after| allows_more(before, after))
            });
            assert!(is_found || !is_gained, "{old} to {new}");
            assert!(!is_found || old != new, "{old}");
        }
    }
}

#[test]
fn only_the_conditions_of_a_guardrail_make_a_difference() {
    let allowing = |keys: &[&str]| {
        let mut statement = json!({"Effect": "Allow", "Action": "*", "Resource": "*"});
        for key in keys {
            statement["Condition"]["Bool"][*key] = "true".into();
        }
        let text = json!({"Statement": [statement]}).to_string();
        CompiledPolicy::new(&Policy::parse(&text, Grammar::Identity).unwrap())
    };
    for (keys, is_limit) in [(&KEYS[..0], false), (&KEYS[1..], true)] {
        let guardrail = allowing(keys);
        with_case(&allowing(&KEYS[..1]), &Unknown, |free| {
            let guarded = Case {
                guardrails: &[&guardrail],
                ..*free
            };
            assert!(!allows_more(free, &guarded));
            assert_eq!(allows_more(&guarded, free), is_limit);
        });
    }
}

#[test]
fn a_narrower_condition_allows_nothing_more() {
    let under = |(operator, values): (&str, &[&str])| {
        let condition = json!({operator: {"aws:UserAgent": values}});
        let statement =
            json!({"Effect": "Allow", "Action": "iam:*", "Resource": "*", "Condition": condition});
        let text = json!({"Statement": [statement]}).to_string();
        CompiledPolicy::new(&Policy::parse(&text, Grammar::Identity).unwrap())
    };
    let is_more = |before, after| {
        with_case(&under(before), &Unknown, |before| {
            with_case(&under(after), &Unknown, |after| allows_more(before, after))
        })
    };
    let cases: [[(&str, &[&str]); 2]; 7] = [
        [("StringEquals", &["a"]), ("StringEquals", &["b", "a"])],
        [("StringEquals", &["shop:a"]), ("StringLike", &["shop:*"])],
        [("StringLike", &["shop:?"]), ("StringLike", &["shop:*"])],
        [("StringEquals", &["a*"]), ("StringLike", &["a*"])],
        [
            ("StringNotEquals", &["a", "b"]),
            ("StringNotEquals", &["a"]),
        ],
        [("NumericLessThan", &["1"]), ("NumericLessThan", &["2"])],
        [
            ("IpAddress", &["192.0.2.0/24"]),
            ("IpAddress", &["198.51.100.0/24", "192.0.2.0/24"]),
        ],
    ];
    for [narrow, wide] in cases {
        assert!(is_more(narrow, wide), "{narrow:?} to {wide:?}");
        assert!(!is_more(wide, narrow), "{wide:?} to {narrow:?}");
    }
}
