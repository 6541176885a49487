use strongroom_core::identity::Caller;

use crate::roles::tests::{check, done, iam, iam_as};
use crate::workbench::Bench;

#[tokio::test]
async fn an_account_has_one_alias_that_no_other_has() {
    let bench = Bench::new().await;
    let (one, other) = (("AccountAlias", "one"), ("AccountAlias", "other"));
    let aliases = async || {
        let listed = iam(&bench, "ListAccountAliases", &[]).await.unwrap();
        listed.one("AccountAliases").to_owned()
    };
    assert_eq!(aliases().await, "");
    done(
        &bench,
        &[
            ("CreateAccountAlias", &[one]),
            ("CreateAccountAlias", &[other]),
        ],
    )
    .await;
    assert_eq!(aliases().await, "<member>other</member>");
    let text = "The account alias other already exists.";
    let exception = "EntityAlreadyExists";
    check(&bench, &[("CreateAccountAlias", &[other], exception, text)]).await;
    let neighbour = Caller::root(
        "111122223333".parse().unwrap(),
        "test".to_owned(),
        &"us-east-1".parse().unwrap(),
    );
    let taken = iam_as(&bench, &neighbour, "CreateAccountAlias", &[other]).await;
    assert_eq!(taken.map(drop), Err((exception, text.to_owned())));
    // What an account gave up is free.
    let free = iam_as(&bench, &neighbour, "CreateAccountAlias", &[one]).await;
    assert!(free.is_ok());
    let text = "The account alias one cannot be found.";
    check(
        &bench,
        &[("DeleteAccountAlias", &[one], "NoSuchEntity", text)],
    )
    .await;
    done(&bench, &[("DeleteAccountAlias", &[other])]).await;
    assert_eq!(aliases().await, "");
}

#[tokio::test]
async fn a_password_policy_is_set_shown_and_deleted() {
    let bench = Bench::new().await;
    let text = "The Password Policy with domain name 000000000000 cannot be found.";
    let missing = async || {
        for operation in ["GetAccountPasswordPolicy", "DeleteAccountPasswordPolicy"] {
            check(&bench, &[(operation, &[], "NoSuchEntity", text)]).await;
        }
    };
    missing().await;
    // What AWS shows after a call without parameters.
    done(&bench, &[("UpdateAccountPasswordPolicy", &[])]).await;
    let shown = iam(&bench, "GetAccountPasswordPolicy", &[]).await.unwrap();
    assert_eq!(
        shown.one("PasswordPolicy"),
        "<MinimumPasswordLength>6</MinimumPasswordLength><RequireSymbols>false</RequireSymbols>\
         <RequireNumbers>false</RequireNumbers>\
         <RequireUppercaseCharacters>false</RequireUppercaseCharacters>\
         <RequireLowercaseCharacters>false</RequireLowercaseCharacters>\
         <AllowUsersToChangePassword>false</AllowUsersToChangePassword>\
         <ExpirePasswords>false</ExpirePasswords>"
    );
    let all = [
        ("MinimumPasswordLength", "14"),
        ("RequireSymbols", "true"),
        ("MaxPasswordAge", "90"),
        ("PasswordReusePrevention", "24"),
        ("HardExpiry", "false"),
    ];
    done(&bench, &[("UpdateAccountPasswordPolicy", &all)]).await;
    let shown = iam(&bench, "GetAccountPasswordPolicy", &[]).await.unwrap();
    for (name, value) in all.into_iter().chain([("ExpirePasswords", "true")]) {
        assert_eq!(shown.one(name), value);
    }
    done(&bench, &[("DeleteAccountPasswordPolicy", &[])]).await;
    missing().await;
}
