use rcgen::{CertificateParams, KeyPair, date_time_ymd};

use crate::roles::tests::{ACCOUNT, ADMINISTRATOR, check, done, iam, iam_as};
use crate::workbench::Bench;

const SSH: &str = include_str!("tests/rsa_2048.pub");
const PEM: &str = include_str!("tests/rsa_2048.pem");
const DAVE: (&str, &str) = ("UserName", "dave");
const PASSWORD: &str = "Correct1!horse";

async fn bench_with_dave() -> Bench {
    let bench = Bench::new().await;
    done(&bench, &[("CreateUser", &[("UserName", "Dave")])]).await;
    bench
}

fn certificate(until: i32) -> String {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.not_after = date_time_ymd(until, 1, 1);
    let key = KeyPair::generate().unwrap();
    params.self_signed(&key).unwrap().pem()
}

#[tokio::test]
async fn a_user_gets_a_password_and_changes_it() {
    let bench = bench_with_dave().await;
    let none = "Login Profile for User Dave cannot be found.";
    check(
        &bench,
        &[("GetLoginProfile", &[DAVE], "NoSuchEntity", none)],
    )
    .await;
    let password = ("Password", PASSWORD);
    let input = [DAVE, password, ("PasswordResetRequired", "true")];
    let made = iam(&bench, "CreateLoginProfile", &input).await.unwrap();
    assert_eq!(made.one("UserName"), "Dave");
    assert_eq!(made.one("PasswordResetRequired"), "true");
    assert!(!made.0.contains(PASSWORD));
    let taken = "Login Profile for user Dave already exists.";
    check(
        &bench,
        &[("CreateLoginProfile", &input, "EntityAlreadyExists", taken)],
    )
    .await;

    let everything = [DAVE, ("PolicyArn", ADMINISTRATOR)];
    done(&bench, &[("AttachUserPolicy", &everything)]).await;
    let dave = bench.user_of(ACCOUNT, "dave");
    let change = async |old: &str, new: &str| {
        let input = [("OldPassword", old), ("NewPassword", new)];
        iam_as(&bench, &dave, "ChangePassword", &input)
            .await
            .map(drop)
    };
    let wrong = ("AccessDenied", "The old password was incorrect.".to_owned());
    assert_eq!(change("wrong", "Another1!one").await, Err(wrong.clone()));
    let short = "Password should have a minimum length of 8";
    let short = ("PasswordPolicyViolation", short.to_owned());
    assert_eq!(change(PASSWORD, "Short1!").await, Err(short));
    assert_eq!(change(PASSWORD, "Another1!one").await, Ok(()));
    assert_eq!(change(PASSWORD, "Another1!one").await, Err(wrong));
    let shown = iam(&bench, "GetLoginProfile", &[DAVE]).await.unwrap();
    assert_eq!(shown.one("PasswordResetRequired"), "false");
    assert_eq!(shown.one("CreateDate"), made.one("CreateDate"));

    // The password in force and the one before are not taken again; the oldest is.
    let policy = ("PasswordReusePrevention", "2");
    done(&bench, &[("UpdateAccountPasswordPolicy", &[policy])]).await;
    assert_eq!(change("Another1!one", "Third1!one").await, Ok(()));
    let used = "Policy constraint violation with password reuse prevention during password change";
    let used = Err(("PasswordPolicyViolation", used.to_owned()));
    for password in ["Third1!one", "Another1!one"] {
        assert_eq!(change("Third1!one", password).await, used);
    }
    assert_eq!(change("Third1!one", PASSWORD).await, Ok(()));

    let reset = [
        DAVE,
        ("Password", "Managed1!"),
        ("PasswordResetRequired", "true"),
    ];
    done(&bench, &[("UpdateLoginProfile", &reset)]).await;
    done(&bench, &[("UpdateLoginProfile", &[DAVE])]).await;
    let shown = iam(&bench, "GetLoginProfile", &[DAVE]).await.unwrap();
    assert_eq!(shown.one("PasswordResetRequired"), "true");
    assert_eq!(change("Managed1!", "Third1!one").await, Ok(()));
    done(&bench, &[("DeleteLoginProfile", &[DAVE])]).await;
    check(
        &bench,
        &[("DeleteLoginProfile", &[DAVE], "NoSuchEntity", none)],
    )
    .await;
}

#[tokio::test]
async fn only_users_have_passwords() {
    let bench = Bench::new().await;
    let text = "Must specify userName when calling with non-User credentials";
    check(&bench, &[("GetLoginProfile", &[], "ValidationError", text)]).await;
    let change = [("OldPassword", "a"), ("NewPassword", "b")];
    let text = "Only IAM Users can change their own password.";
    check(
        &bench,
        &[("ChangePassword", &change, "InvalidUserType", text)],
    )
    .await;
    let nobody = [("UserName", "nobody"), ("Password", PASSWORD)];
    let text = "The user with name nobody cannot be found.";
    check(
        &bench,
        &[("CreateLoginProfile", &nobody, "NoSuchEntity", text)],
    )
    .await;
    let text = "Must specify password.";
    let without = &nobody[..1];
    check(
        &bench,
        &[("CreateLoginProfile", without, "ValidationError", text)],
    )
    .await;
}

#[tokio::test]
async fn certificates_are_read_kept_and_deleted() {
    let bench = bench_with_dave().await;
    let bodies = [certificate(4000), certificate(4000), certificate(4000)];
    let expired = certificate(2020);
    let upload = |body| [DAVE, ("CertificateBody", body)];
    let made = iam(&bench, "UploadSigningCertificate", &upload(&bodies[0])).await;
    let made = made.unwrap();
    let id = ("CertificateId", made.one("CertificateId"));
    assert_eq!((id.1.len(), made.one("Status")), (32, "Active"));
    for (body, exception, text) in [
        (
            "no certificate",
            "MalformedCertificate",
            "Unable to parse certificate. Please ensure the certificate is in PEM format.",
        ),
        (
            "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
            "MalformedCertificate",
            "Unable to parse certificate. Please ensure the certificate is in PEM format.",
        ),
        (
            &expired,
            "MalformedCertificate",
            "The certificate is expired or not yet valid.",
        ),
        (
            &bodies[0],
            "DuplicateCertificate",
            "The same certificate is associated with an IAM user in the account.",
        ),
    ] {
        check(
            &bench,
            &[("UploadSigningCertificate", &upload(body), exception, text)],
        )
        .await;
    }
    done(&bench, &[("UploadSigningCertificate", &upload(&bodies[1]))]).await;
    let text = "Cannot exceed quota for SigningCertificatesPerUser: 2";
    let third = upload(&bodies[2]);
    check(
        &bench,
        &[("UploadSigningCertificate", &third, "LimitExceeded", text)],
    )
    .await;

    let status = |status| [DAVE, id, ("Status", status)];
    done(&bench, &[("UpdateSigningCertificate", &status("Inactive"))]).await;
    let text = "The status must be Active or Inactive.";
    let unfit = status("Expired");
    check(
        &bench,
        &[("UpdateSigningCertificate", &unfit, "InvalidInput", text)],
    )
    .await;
    let listed = iam(&bench, "ListSigningCertificates", &[DAVE])
        .await
        .unwrap();
    let mut statuses = listed.all("Status");
    statuses.sort_unstable();
    assert_eq!(statuses, ["Active", "Inactive"]);
    done(&bench, &[("DeleteSigningCertificate", &[DAVE, id])]).await;
    let text = format!("The Certificate with id {} cannot be found.", id.1);
    check(
        &bench,
        &[(
            "DeleteSigningCertificate",
            &[DAVE, id],
            "NoSuchEntity",
            &text,
        )],
    )
    .await;

    let summary = async || {
        let summary = iam(&bench, "GetAccountSummary", &[]).await.unwrap().0;
        let present = "<key>AccountSigningCertificatesPresent</key><value>1</value>";
        assert!(summary.contains("<key>SigningCertificatesPerUserQuota</key><value>2</value>"));
        summary.contains(present)
    };
    assert!(!summary().await);
    let of_root = [("CertificateBody", bodies[0].as_str())];
    let made = iam(&bench, "UploadSigningCertificate", &of_root)
        .await
        .unwrap();
    assert_eq!(made.one("UserName"), "root");
    assert!(summary().await);
}

#[tokio::test]
async fn ssh_keys_are_read_kept_and_deleted() {
    let bench = bench_with_dave().await;
    let input = [DAVE, ("SSHPublicKeyBody", SSH)];
    let made = iam(&bench, "UploadSSHPublicKey", &input).await.unwrap();
    assert_eq!(made.one("SSHPublicKeyBody"), SSH.trim());
    let fingerprint = "a1:56:8b:80:a9:33:14:4b:41:b4:8a:70:6f:99:70:4c";
    assert_eq!(made.one("Fingerprint"), fingerprint);
    let id = ("SSHPublicKeyId", made.one("SSHPublicKeyId"));
    assert!(id.1.starts_with("APKA"));
    let shown = [DAVE, id, ("Encoding", "PEM")];
    let shown = iam(&bench, "GetSSHPublicKey", &shown).await.unwrap();
    assert_eq!(shown.one("SSHPublicKeyBody").trim(), PEM.trim());
    let text = "The SSH public key is already associated with the specified IAM user.";
    let again = [DAVE, ("SSHPublicKeyBody", PEM)];
    check(
        &bench,
        &[("UploadSSHPublicKey", &again, "DuplicateSSHPublicKey", text)],
    )
    .await;
    let text = "The SSH public key must be an RSA key of at least 2048 bits, encoded in ssh-rsa or PEM format.";
    let none = [DAVE, ("SSHPublicKeyBody", "ssh-rsa AAAA")];
    check(
        &bench,
        &[("UploadSSHPublicKey", &none, "InvalidPublicKey", text)],
    )
    .await;
    let inactive = [DAVE, id, ("Status", "Inactive")];
    done(&bench, &[("UpdateSSHPublicKey", &inactive)]).await;
    let listed = iam(&bench, "ListSSHPublicKeys", &[DAVE]).await.unwrap();
    assert_eq!(listed.all("Status"), ["Inactive"]);
    done(&bench, &[("DeleteSSHPublicKey", &[DAVE, id])]).await;
    let text = format!("The Public Key with id {} cannot be found.", id.1);
    check(
        &bench,
        &[("DeleteSSHPublicKey", &[DAVE, id], "NoSuchEntity", &text)],
    )
    .await;
}

#[tokio::test]
async fn services_have_no_credentials_of_their_own() {
    let bench = bench_with_dave().await;
    for input in [&[DAVE][..], &[("AllUsers", "true")]] {
        let listed = iam(&bench, "ListServiceSpecificCredentials", input).await;
        assert_eq!(listed.unwrap().one("ServiceSpecificCredentials"), "");
    }
    let nobody = [("UserName", "nobody")];
    let text = "The user with name nobody cannot be found.";
    let operation = "ListServiceSpecificCredentials";
    check(&bench, &[(operation, &nobody, "NoSuchEntity", text)]).await;
    let both = [DAVE, ("AllUsers", "true")];
    let text = "AllUsers cannot be specified together with UserName.";
    check(&bench, &[(operation, &both, "InvalidInput", text)]).await;
}

#[tokio::test]
async fn a_user_with_any_of_it_is_not_deleted() {
    let bench = bench_with_dave().await;
    let body = certificate(4000);
    done(
        &bench,
        &[("CreateLoginProfile", &[DAVE, ("Password", PASSWORD)])],
    )
    .await;
    let certificate = [DAVE, ("CertificateBody", &body)];
    let certificate = iam(&bench, "UploadSigningCertificate", &certificate).await;
    let certificate = certificate.unwrap().one("CertificateId").to_owned();
    let key = [DAVE, ("SSHPublicKeyBody", SSH)];
    let key = iam(&bench, "UploadSSHPublicKey", &key).await.unwrap();
    let undo: [(&str, &[_], &str); 3] = [
        ("DeleteLoginProfile", &[DAVE], "must delete login profile"),
        (
            "DeleteSigningCertificate",
            &[DAVE, ("CertificateId", &certificate)],
            "must delete certificates",
        ),
        (
            "DeleteSSHPublicKey",
            &[DAVE, ("SSHPublicKeyId", key.one("SSHPublicKeyId"))],
            "must remove referenced objects",
        ),
    ];
    for (operation, parameters, what) in undo {
        let text = format!("Cannot delete entity, {what} first.");
        check(&bench, &[("DeleteUser", &[DAVE], "DeleteConflict", &text)]).await;
        done(&bench, &[(operation, parameters)]).await;
    }
    done(&bench, &[("DeleteUser", &[DAVE])]).await;
}

#[tokio::test]
async fn after_wrong_passwords_none_is_taken_for_a_while() {
    let bench = bench_with_dave().await;
    let profile = [DAVE, ("Password", PASSWORD)];
    let policy = [DAVE, ("PolicyArn", ADMINISTRATOR)];
    done(
        &bench,
        &[
            ("CreateLoginProfile", &profile),
            ("AttachUserPolicy", &policy),
        ],
    )
    .await;
    let dave = bench.user_of(ACCOUNT, "dave");
    let change = async |old: &str| {
        let input = [("OldPassword", old), ("NewPassword", "Another1!one")];
        let changed = iam_as(&bench, &dave, "ChangePassword", &input).await;
        changed.is_ok()
    };
    for _ in 0..5 {
        assert!(!change("wrong").await);
    }
    assert!(!change(PASSWORD).await);
    bench.clock.run(std::time::Duration::from_secs(60));
    assert!(change(PASSWORD).await);
}
