use super::*;

fn check(policy: Option<&PasswordPolicyRecord>, password: &str, wanted: Result<(), &str>) {
    let judged = require_allowed(policy, &Secret::new(password.to_owned()));
    let judged = judged.map_err(|refusal| refusal.message.unwrap());
    assert_eq!(judged, wanted.map_err(str::to_owned), "{password}");
}

#[test]
fn without_a_policy_three_kinds_of_characters_are_needed() {
    check(None, "Abcdefg1", Ok(()));
    check(None, "abcdef1!", Ok(()));
    check(
        None,
        "Abcdef1",
        Err("Password should have a minimum length of 8"),
    );
    check(
        None,
        "abcdefg1",
        Err(
            "Password should meet 1 more of the following requirements: Password should have at least one uppercase letter, Password should have at least one symbol",
        ),
    );
}

#[test]
fn a_policy_says_what_is_needed() {
    let mut policy = PasswordPolicyRecord {
        length_min: 6,
        symbols: false,
        numbers: false,
        uppercase: false,
        lowercase: false,
        users_may_change: false,
        age_days_max: None,
        reuse_prevention: None,
        hard_expiry: None,
    };
    check(Some(&policy), "aaaaaa", Ok(()));
    check(Some(&policy), "ääääää", Ok(()));
    check(
        Some(&policy),
        "aaaaa",
        Err("Password should have a minimum length of 6"),
    );
    (policy.symbols, policy.numbers) = (true, true);
    (policy.uppercase, policy.lowercase) = (true, true);
    check(Some(&policy), "aA1'aA", Ok(()));
    check(
        Some(&policy),
        "aA;;aA",
        Err("Password should have at least one number, Password should have at least one symbol"),
    );
}

#[tokio::test]
async fn a_hash_knows_its_password_and_no_other() {
    let env = Env::system();
    let [one, other] = ["one", "other"].map(|text| Secret::new(text.to_owned()));
    let hash = hashed(&env, &one).await.unwrap();
    let again = hashed(&env, &one).await.unwrap();
    assert_ne!(hash.hash, again.hash);
    let known = vec![again, hash];
    assert_eq!(is_one_of(&one, known.clone()).await.ok(), Some(true));
    assert_eq!(is_one_of(&other, known).await.ok(), Some(false));
}
