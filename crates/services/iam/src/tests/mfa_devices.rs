use std::io::Read as _;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::ZlibDecoder;
use qrcode::{Color, QrCode};
use strongroom_aws::sigv4::Credentials;
use strongroom_core::identity::Caller;
use strongroom_workbench::devices::Device;

use super::{EVERYTHING, Parameters, call, done, refused, root};
use crate::SERVICE;
use crate::sts;
use crate::workbench::Bench;

const NUMBER: &str = "arn:aws:iam::000000000000:mfa/phone";
const INVALID_CODES: &str = "Authentication code for device is not valid.";

async fn bench() -> Bench {
    let bench = Bench::new().await;
    let dave = [
        ("UserName", "dave"),
        ("PolicyName", "all"),
        ("PolicyDocument", EVERYTHING),
    ];
    done(
        &bench,
        &[
            ("CreateUser", &[("UserName", "dave")]),
            ("CreateUser", &[("UserName", "eve")]),
            ("PutUserPolicy", &dave),
        ],
    )
    .await;
    bench
}

async fn serial_numbers(bench: &Bench, operation: &str, parameters: Parameters<'_>) -> Vec<String> {
    let listed = root(bench, operation, parameters).await.unwrap();
    let numbers = listed.all("SerialNumber").into_iter();
    numbers.map(str::to_owned).collect()
}

#[tokio::test]
async fn a_device_is_made_given_to_a_user_and_taken_away() {
    let bench = bench().await;
    let named = [("VirtualMFADeviceName", "phone"), ("Path", "/div/")];
    let made = root(&bench, "CreateVirtualMFADevice", &named).await;
    let made = made.unwrap();
    let number = "arn:aws:iam::000000000000:mfa/div/phone";
    assert_eq!(made.one("SerialNumber"), number);
    let seed = STANDARD.decode(made.one("Base32StringSeed")).unwrap();
    assert_eq!(seed.len(), 64);
    let by_status = async |status| {
        let asked = [("AssignmentStatus", status)];
        serial_numbers(&bench, "ListVirtualMFADevices", &asked).await
    };
    assert_eq!(by_status("Assigned").await, [""; 0]);
    assert_eq!(by_status("Unassigned").await, [number]);

    let device = Device::shown(&made);
    let codes = [device.code(&bench, -1), device.code(&bench, 0)];
    done(
        &bench,
        &[("EnableMFADevice", &device.parameters("Dave", &codes))],
    )
    .await;
    assert_eq!(by_status("Assigned").await, [number]);
    assert_eq!(by_status("Unassigned").await, [""; 0]);
    assert_eq!(by_status("Any").await, [number]);
    let listed = root(&bench, "ListVirtualMFADevices", &[]).await.unwrap();
    assert_eq!(listed.one("UserName"), "dave");
    assert_eq!(listed.one("EnableDate"), "2027-01-15T08:00:00Z");
    assert_eq!(listed.all("Base32StringSeed"), [""; 0]);
    let of_dave = [("UserName", "dave")];
    let listed = root(&bench, "ListMFADevices", &of_dave).await.unwrap();
    assert_eq!(listed.one("SerialNumber"), number);
    assert_eq!(listed.one("EnableDate"), "2027-01-15T08:00:00Z");
    for more in [&[][..], &of_dave] {
        let asked = [&[("SerialNumber", number)], more].concat();
        let got = root(&bench, "GetMFADevice", &asked).await.unwrap();
        assert_eq!(got.one("UserName"), "dave");
    }

    let (user, own) = (("UserName", "dave"), ("SerialNumber", number));
    done(&bench, &[("DeactivateMFADevice", &[user, own])]).await;
    let none = serial_numbers(&bench, "ListMFADevices", &of_dave).await;
    assert_eq!(none, [""; 0]);
    done(&bench, &[("DeleteVirtualMFADevice", &[own])]).await;
    assert_eq!(by_status("Any").await, [""; 0]);
}

/// What a PNG of this kind shows: its pixels, row by row, dark ones true.
fn pixels(png: &[u8]) -> Vec<Vec<bool>> {
    let number = |bytes: &[u8]| u32::from_be_bytes(bytes.try_into().unwrap()) as usize;
    let mut rest = png.strip_prefix(b"\x89PNG\r\n\x1a\n").unwrap();
    let (mut side, mut data, mut kinds) = (0, Vec::new(), Vec::new());
    while !rest.is_empty() {
        let length = number(&rest[..4]);
        let (kind, content) = (&rest[4..8], &rest[8..8 + length]);
        let mut crc = flate2::Crc::new();
        crc.update(&rest[4..8 + length]);
        assert_eq!(crc.sum() as usize, number(&rest[8 + length..12 + length]));
        if kind == b"IHDR" {
            side = number(&content[..4]);
            assert_eq!(number(&content[4..8]), side);
            assert_eq!(content[8..], [1, 0, 0, 0, 0]);
        } else {
            data.extend_from_slice(content);
        }
        kinds.push(kind.to_vec());
        rest = &rest[12 + length..];
    }
    assert_eq!(kinds, [&b"IHDR"[..], b"IDAT", b"IEND"]);
    let mut rows = Vec::new();
    ZlibDecoder::new(&data[..]).read_to_end(&mut rows).unwrap();
    let rows = rows.chunks_exact(1 + side.div_ceil(8));
    assert_eq!(rows.len(), side);
    let is_dark = |row: &[u8], column: usize| row[1 + column / 8] >> (7 - column % 8) & 1 == 0;
    rows.map(|row| (0..side).map(|column| is_dark(row, column)).collect())
        .collect()
}

#[tokio::test]
async fn the_qr_code_says_what_apps_read() {
    let bench = bench().await;
    let named = [("VirtualMFADeviceName", "a+b=c,d.e@f-g")];
    let made = root(&bench, "CreateVirtualMFADevice", &named).await;
    let made = made.unwrap();
    let text = |name| STANDARD.decode(made.one(name)).unwrap();
    let seed = String::from_utf8(text("Base32StringSeed")).unwrap();
    let uri = format!("otpauth://totp/a+b=c,d.e@f-g@000000000000?secret={seed}");
    let code = QrCode::new(uri).unwrap();
    let shown = pixels(&text("QRCodePNG"));
    assert_eq!(shown.len(), (code.width() + 8) * 5);
    let modules: Vec<Color> = code.to_colors();
    for (row, pixels) in shown.iter().enumerate() {
        for (column, is_dark) in pixels.iter().enumerate() {
            let place = |pixel: usize| (pixel / 5).checked_sub(4);
            let module = place(row).zip(place(column));
            let module = module.filter(|(row, column)| (*row.max(column)) < code.width());
            let expected = module
                .is_some_and(|(row, column)| modules[row * code.width() + column] == Color::Dark);
            assert_eq!(*is_dark, expected, "{row} {column}");
        }
    }
}

#[tokio::test]
async fn what_is_refused_is_refused_in_awss_words() {
    let bench = bench().await;
    let device = Device::of(&bench, "dave").await;
    let free = Device::new(&bench, "phone").await;
    let own = ("SerialNumber", device.serial_number.as_str());
    let absent = ("SerialNumber", "arn:aws:iam::000000000000:mfa/none");
    let (dave, eve) = (("UserName", "dave"), ("UserName", "eve"));
    let no_such =
        "VirtualMFADevice with serial number arn:aws:iam::000000000000:mfa/none does not exist.";
    let codes = [free.code(&bench, 0), free.code(&bench, 0)];
    let of_other = device.parameters("eve", &codes);
    let twice = free.parameters("eve", &codes);
    let of_nobody = free.parameters("frank", &codes);
    let long = "x".repeat(300);
    let rows: [(&str, Parameters<'_>, &str, &str); 12] = [
        (
            "CreateVirtualMFADevice",
            &[("VirtualMFADeviceName", "phone")],
            "EntityAlreadyExists",
            "MFADevice entity at the same path and name already exists.",
        ),
        ("DeleteVirtualMFADevice", &[absent], "NoSuchEntity", no_such),
        (
            "DeleteVirtualMFADevice",
            &[("SerialNumber", "arn:aws:iam::111122223333:mfa/phone")],
            "NoSuchEntity",
            "VirtualMFADevice with serial number arn:aws:iam::111122223333:mfa/phone does not exist.",
        ),
        (
            "DeleteVirtualMFADevice",
            &[own],
            "DeleteConflict",
            "MFA VirtualDevice in use. Must deactivate first.",
        ),
        (
            "DeactivateMFADevice",
            &[eve, own],
            "NoSuchEntity",
            "MFA Device invalid for user.",
        ),
        (
            "DeactivateMFADevice",
            &[dave, absent],
            "NoSuchEntity",
            no_such,
        ),
        (
            "GetMFADevice",
            &[eve, own],
            "NoSuchEntity",
            "MFA Device invalid for user.",
        ),
        (
            "TagMFADevice",
            &[absent, ("Tags", "")],
            "NoSuchEntity",
            no_such,
        ),
        (
            "EnableMFADevice",
            &of_other,
            "EntityAlreadyExists",
            "MFA Device is already in use.",
        ),
        (
            "EnableMFADevice",
            &twice,
            "InvalidAuthenticationCode",
            INVALID_CODES,
        ),
        (
            "EnableMFADevice",
            &of_nobody,
            "NoSuchEntity",
            "The user with name frank cannot be found.",
        ),
        (
            "ListMFADevices",
            &[("UserName", "frank")],
            "NoSuchEntity",
            "The user with name frank cannot be found.",
        ),
    ];
    for (operation, parameters, exception, text) in rows {
        refused(&bench, operation, parameters, exception, text).await;
    }
    let long = [("VirtualMFADeviceName", long.as_str())];
    let told = root(&bench, "CreateVirtualMFADevice", &long).await;
    let (exception, text) = told.unwrap_err();
    assert_eq!(exception, "ValidationError");
    assert!(text.ends_with("length less than or equal to 226"), "{text}");
}

#[tokio::test]
async fn a_user_has_eight_devices_at_most() {
    let bench = bench().await;
    for number in 0..8 {
        let device = Device::new(&bench, &format!("d{number}")).await;
        let codes = [device.code(&bench, -1), device.code(&bench, 0)];
        let parameters = device.parameters("dave", &codes);
        done(&bench, &[("EnableMFADevice", &parameters)]).await;
    }
    let device = Device::new(&bench, "d8").await;
    let codes = [device.code(&bench, -1), device.code(&bench, 0)];
    let parameters = device.parameters("dave", &codes);
    let text = "Cannot exceed quota for MFADevicesPerUser: 8";
    refused(
        &bench,
        "EnableMFADevice",
        &parameters,
        "LimitExceeded",
        text,
    )
    .await;
    let of_dave = [("UserName", "dave")];
    let listed = serial_numbers(&bench, "ListMFADevices", &of_dave).await;
    assert_eq!(listed.len(), 8);
}

/// Whose clock is wrong is helped by two codes in a row, and by nothing else.
#[tokio::test]
async fn a_device_is_synchronized_by_two_codes_in_a_row() {
    let bench = bench().await;
    let device = Device::of(&bench, "dave").await;
    let resync = async |first, second| {
        let codes = [device.code(&bench, first), device.code(&bench, second)];
        let answer = root(
            &bench,
            "ResyncMFADevice",
            &device.parameters("dave", &codes),
        )
        .await;
        answer.map(drop)
    };
    let invalid = Err(("InvalidAuthenticationCode", INVALID_CODES.to_owned()));
    assert_eq!(resync(20, 21).await, invalid);
    assert_eq!(resync(11, 10).await, invalid);
    assert_eq!(resync(10, 11).await, Ok(()));
    assert_eq!(resync(10, 11).await, invalid, "they counted");
    let dave = bench.user("dave");
    let begin = async |ahead| {
        let code = device.code(&bench, ahead);
        let shown = [
            ("SerialNumber", device.serial_number.as_str()),
            ("TokenCode", &code),
        ];
        let answer = bench.query_with(&dave, &sts::SERVICE, "GetSessionToken", &shown);
        answer.await.is_ok()
    };
    assert!(!begin(0).await, "its clock is ahead");
    assert!(begin(12).await);
}

/// A user whose access key somebody has stolen keeps the second factor.
#[tokio::test]
async fn who_has_a_device_needs_it_to_change_that() {
    let bench = bench().await;
    let first = Device::new(&bench, "first").await;
    let dave = bench.user("dave");
    let codes = [first.code(&bench, -2), first.code(&bench, -1)];
    let enable = first.parameters("dave", &codes);
    let answer = call(&bench, &dave, "EnableMFADevice", &enable).await;
    answer.expect("nobody has a second factor before the first");
    let second = Device::new(&bench, "second").await;
    let codes = [second.code(&bench, -2), second.code(&bench, -1)];
    let enable = second.parameters("dave", &codes);
    let own = [("SerialNumber", first.serial_number.as_str())];
    let changes: [(&str, Parameters<'_>); 2] =
        [("EnableMFADevice", &enable), ("DeactivateMFADevice", &own)];
    let text = "To complete this action, please ensure that you are authenticated with an MFA device that is enabled for this user.";
    for (operation, parameters) in changes {
        let answer = call(&bench, &dave, operation, parameters).await;
        let denied = ("AccessDenied", text.to_owned());
        assert_eq!(answer.map(drop), Err(denied), "{operation}");
    }
    let with_code = session(&bench, &dave, &first).await;
    for (operation, parameters) in changes {
        let answer = call(&bench, &with_code, operation, parameters).await;
        answer.map(drop).expect(operation);
    }
}

/// A session of the user that begins with the device's code of now.
async fn session(bench: &Bench, user: &Caller, device: &Device) -> Caller {
    let code = device.code(bench, 0);
    let shown = [
        ("SerialNumber", device.serial_number.as_str()),
        ("TokenCode", &code),
    ];
    let answer = bench.query_with(user, &sts::SERVICE, "GetSessionToken", &shown);
    let answer = answer.await.unwrap();
    let credentials = Credentials {
        access_key_id: answer.one("AccessKeyId"),
        secret_access_key: answer.one("SecretAccessKey").as_bytes(),
        session_token: Some(answer.one("SessionToken")),
    };
    let caller = bench.signed_for(&SERVICE, &credentials).await;
    caller.unwrap().unwrap()
}

#[tokio::test]
async fn devices_have_tags() {
    let bench = bench().await;
    Device::new(&bench, "phone").await;
    let number = ("SerialNumber", NUMBER);
    let tag = |key, value| [("Tags.member.1.Key", key), ("Tags.member.1.Value", value)];
    let add = |key, value| [&[number][..], &tag(key, value)].concat();
    done(
        &bench,
        &[
            ("TagMFADevice", &add("team", "red")),
            ("TagMFADevice", &add("Team", "blue")),
            ("TagMFADevice", &add("floor", "1")),
        ],
    )
    .await;
    let listed = root(&bench, "ListMFADeviceTags", &[number]).await.unwrap();
    assert_eq!(listed.all("Key"), ["Team", "floor"]);
    assert_eq!(listed.all("Value"), ["blue", "1"]);
    let team = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"iam:DeleteVirtualMFADevice","Resource":"arn:aws:iam::*:mfa/*","Condition":{"StringEquals":{"aws:ResourceTag/team":"blue"}}}}"#;
    let policy = [
        ("UserName", "eve"),
        ("PolicyName", "team"),
        ("PolicyDocument", team),
    ];
    done(&bench, &[("PutUserPolicy", &policy)]).await;
    let eve = bench.user("eve");
    let untag = [number, ("TagKeys.member.1", "TEAM")];
    done(&bench, &[("UntagMFADevice", &untag)]).await;
    let answer = call(&bench, &eve, "DeleteVirtualMFADevice", &[number]).await;
    assert_eq!(answer.unwrap_err().0, "AccessDenied");
    done(&bench, &[("TagMFADevice", &add("team", "blue"))]).await;
    let answer = call(&bench, &eve, "DeleteVirtualMFADevice", &[number]).await;
    answer.unwrap();
}

/// How long a device pauses, and that neither a right code nor a restart ends it early.
#[tokio::test]
async fn after_wrong_codes_a_device_takes_none_for_a_while() {
    let mut bench = bench().await;
    let device = Device::of(&bench, "dave").await;
    let dave = bench.user("dave");
    let begin = async |bench: &Bench, code: &str| {
        let shown = [
            ("SerialNumber", device.serial_number.as_str()),
            ("TokenCode", code),
        ];
        let answer = bench.query_with(&dave, &sts::SERVICE, "GetSessionToken", &shown);
        answer.await.is_ok()
    };
    let wrong = async |bench: &Bench| {
        let now = device.code(bench, 0);
        let other = if now == "000000" { "000001" } else { "000000" };
        assert!(!begin(bench, other).await);
    };
    for _ in 0..4 {
        wrong(&bench).await;
    }
    assert!(begin(&bench, &device.code(&bench, 0)).await, "four are few");
    for _ in 0..5 {
        wrong(&bench).await;
    }
    for seconds in [60, 120, 240] {
        assert!(!begin(&bench, &device.code(&bench, 1)).await);
        bench.restart().await;
        bench.clock.run(Duration::from_millis(seconds * 1000 - 1));
        assert!(!begin(&bench, &device.code(&bench, 1)).await);
        bench.clock.run(Duration::from_millis(1));
        wrong(&bench).await;
    }
    bench.clock.run(Duration::from_secs(480));
    assert!(begin(&bench, &device.code(&bench, 0)).await);
    for _ in 0..4 {
        wrong(&bench).await;
    }
    assert!(
        begin(&bench, &device.code(&bench, 1)).await,
        "it began anew"
    );
}

#[tokio::test]
async fn a_device_that_nobody_has_does_not_pause() {
    let bench = bench().await;
    let (device, dave) = (Device::new(&bench, "phone").await, bench.user("dave"));
    let same = [device.code(&bench, 0), device.code(&bench, 0)];
    for _ in 0..6 {
        let wrong = device.parameters("dave", &same);
        let answer = call(&bench, &dave, "EnableMFADevice", &wrong).await;
        assert_eq!(answer.map(drop).unwrap_err().0, "InvalidAuthenticationCode");
    }
    let codes = [device.code(&bench, -1), device.code(&bench, 0)];
    done(
        &bench,
        &[("EnableMFADevice", &device.parameters("eve", &codes))],
    )
    .await;
}
