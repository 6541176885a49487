//! Sessions that begin with a code of a device.

use std::time::Duration;

use serde_json::json;
use strongroom_core::identity::Caller;
use strongroom_workbench::all_at_once;
use strongroom_workbench::devices::Device;

use super::{
    DAVE, OWN, Parameters, assume, bench, inline, make_user, role, session, sts, told, trust,
};
use crate as iam;
use crate::workbench::Bench;

const INVALID: &str = "MultiFactorAuthentication failed with invalid MFA one time pass code. ";
const UNKNOWN: &str = "MultiFactorAuthentication failed, unable to validate MFA code.  Please verify your MFA serial number is valid and associated with this user.";
const INCOMPLETE: &str =
    "MultiFactorAuthentication failed, must provide both MFA serial number and one time pass code.";

/// Begins a session of `caller` with this code: what the caller is told instead.
async fn begin(bench: &Bench, caller: &Caller, device: &str, code: &str) -> (&'static str, String) {
    let parameters = [("SerialNumber", device), ("TokenCode", code)];
    told(&sts(bench, caller, "GetSessionToken", &parameters).await)
}

fn denied(text: &str) -> (&'static str, String) {
    ("AccessDenied", text.to_owned())
}

#[tokio::test]
async fn only_a_code_of_ones_own_device_counts_and_once() {
    let mut bench = bench().await;
    make_user(&bench, OWN, "eve", "AIDAEVEEVEEVEEVEEVEEV", None).await;
    let (dave, eve) = (bench.user_of(OWN, "dave"), bench.user_of(OWN, "eve"));
    let device = Device::of(&bench, "dave").await;
    let free = Device::new(&bench, "free").await;
    let (number, code) = (device.serial_number.clone(), device.code(&bench, 0));
    let absent = "arn:aws:iam::000000000000:mfa/none";
    for (caller, device, code, text) in [
        (&eve, number.as_str(), &code, UNKNOWN),
        (&bench.root(), &number, &code, UNKNOWN),
        (&dave, absent, &code, UNKNOWN),
        (&dave, "GAHT12345678", &code, UNKNOWN),
        (&dave, &free.serial_number, &free.code(&bench, 0), UNKNOWN),
        (&dave, &number, &free.code(&bench, 0), INVALID),
        (&dave, &number, &device.code(&bench, 2), INVALID),
    ] {
        let end = begin(&bench, caller, device, code).await;
        assert_eq!(end, denied(text), "{device}");
    }
    for parameter in [("SerialNumber", number.as_str()), ("TokenCode", &code)] {
        let answer = sts(&bench, &dave, "GetSessionToken", &[parameter]).await;
        assert_eq!(told(&answer), denied(INCOMPLETE));
    }
    let nothing = ("", String::new());
    assert_eq!(begin(&bench, &dave, &number, &code).await, nothing);
    assert_eq!(begin(&bench, &dave, &number, &code).await, denied(INVALID));
    bench.restart().await;
    assert_eq!(begin(&bench, &dave, &number, &code).await, denied(INVALID));
    bench.replace_domain_key().await;
    bench.clock.run(Duration::from_secs(30));
    let code = device.code(&bench, 0);
    assert_eq!(begin(&bench, &dave, &number, &code).await, nothing);
}

/// Whoever wants one code to count twice shows it twice at one time.
#[tokio::test]
async fn of_many_who_show_one_code_one_gets_a_session() {
    let bench = Bench::with_late_commits().await;
    make_user(&bench, OWN, "dave", DAVE, None).await;
    let dave = bench.user_of(OWN, "dave");
    let device = Device::of(&bench, "dave").await;
    let code = device.code(&bench, 0);
    let many = (0..8).map(|_| begin(&bench, &dave, &device.serial_number, &code));
    let ends = all_at_once(many).await;
    let begun = ends.iter().filter(|(exception, _)| exception.is_empty());
    assert_eq!(begun.count(), 1, "{ends:?}");
}

/// Lets whoever asks list keys, if a code was shown at most a minute ago.
const RECENTLY: &str = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*",
    "Condition":{"Bool":{"aws:MultiFactorAuthPresent":"true"},"NumericLessThanEquals":{"aws:MultiFactorAuthAge":"60"}}}}"#;

async fn may_list(bench: &Bench, caller: &Caller) -> bool {
    let answer = bench.call_with(caller, "ListKeys", &json!({})).await;
    answer.is_ok()
}

#[tokio::test]
async fn policies_see_how_long_ago_a_code_was_shown() {
    let bench = Bench::new().await;
    make_user(&bench, OWN, "dave", DAVE, Some(RECENTLY)).await;
    let dave = bench.user_of(OWN, "dave");
    let device = Device::of(&bench, "dave").await;
    let code = device.code(&bench, 0);
    let shown: [&Parameters<'_>; 2] = [
        &[],
        &[
            ("SerialNumber", &device.serial_number),
            ("TokenCode", &code),
        ],
    ];
    assert!(!may_list(&bench, &dave).await);
    let [without, with] = shown.map(|shown| sts(&bench, &dave, "GetSessionToken", shown));
    let without = session(&bench, &without.await.unwrap()).await;
    let with = session(&bench, &with.await.unwrap()).await;
    assert!(!may_list(&bench, &without).await);
    assert!(may_list(&bench, &with).await);
    // STS API, GetSessionToken: without a code no session calls IAM.
    assert!(without.is_user_session() && !with.is_user_session());
    assert!(!iam::SERVICE.serves_user_sessions);
    bench.clock.run(Duration::from_secs(60));
    assert!(may_list(&bench, &with).await);
    bench.clock.run(Duration::from_secs(1));
    assert!(!may_list(&bench, &with).await);
}

/// IAM User Guide, "Secure API access with MFA": the trust policy asks for the code of the very request.
#[tokio::test]
async fn trust_policies_ask_for_a_code() {
    let bench = bench().await;
    let asks = r#"{"Effect":"Allow","Principal":{"AWS":"000000000000"},"Action":"sts:AssumeRole",
        "Condition":{"Bool":{"aws:MultiFactorAuthPresent":"true"},"NumericLessThan":{"aws:MultiFactorAuthAge":"60"}}}"#;
    let mut record = role("/", "Careful", "AROACAREFULCAREFULCAR", &trust(asks));
    record.policies = inline(Some(RECENTLY));
    bench.store(&record).await;
    let careful = "arn:aws:iam::000000000000:role/Careful";
    let dave = bench.user_of(OWN, "dave");
    let device = Device::of(&bench, "dave").await;
    let number = ("SerialNumber", device.serial_number.as_str());
    assert_eq!(
        told(&assume(&bench, &dave, careful, &[]).await).0,
        "AccessDenied"
    );
    let wrong = [number, ("TokenCode", &device.code(&bench, 5))];
    let answer = assume(&bench, &dave, careful, &wrong).await;
    assert_eq!(told(&answer), denied(INVALID));

    let plain = sts(&bench, &dave, "GetSessionToken", &[]).await.unwrap();
    let plain = session(&bench, &plain).await;
    for (caller, ahead) in [(&dave, 0), (&plain, 1)] {
        let right = [number, ("TokenCode", &device.code(&bench, ahead))];
        let answer = assume(&bench, caller, careful, &right).await.unwrap();
        let session = session(&bench, &answer).await;
        // The code let its user in; the role's session has no second factor.
        assert!(!may_list(&bench, &session).await);
    }
    bench.clock.run(Duration::from_secs(60));
    let code = device.code(&bench, 0);
    let shown = [number, ("TokenCode", &code)];
    let with = sts(&bench, &dave, "GetSessionToken", &shown).await.unwrap();
    let with = session(&bench, &with).await;
    // The session's own code is enough, but the role's session began without one.
    let answer = assume(&bench, &with, careful, &[]).await.unwrap();
    let chained = session(&bench, &answer).await;
    assert!(!may_list(&bench, &chained).await);
}
