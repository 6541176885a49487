//! Credentials, outages, the configuration and the trace.

use std::fs;

use strongroom_key_protocol::application::{self as api, Role};
use windows_sys::Win32::Foundation::*;

use crate::caller::{DIGEST, NONE, Provider};
use crate::service::Service;

#[test]
fn an_outage_is_not_a_missing_key() {
    let (mut service, provider) = (Service::start(), Provider::new().unwrap());
    service.interrupt(|| assert_eq!(provider.open("key"), Err(NTE_DEVICE_NOT_READY)));
    assert_eq!(provider.open("key"), Err(NTE_BAD_KEYSET));
    let key = provider.create("key").unwrap();
    service.interrupt(|| {
        assert_eq!(provider.open("key"), Err(NTE_DEVICE_NOT_READY));
        assert_eq!(provider.create("key"), Err(NTE_DEVICE_NOT_READY));
        assert_eq!(provider.list(), Err(NTE_DEVICE_NOT_READY));
        assert_eq!(key.sign(NONE, DIGEST), Err(NTE_DEVICE_NOT_READY));
        assert_eq!(key.delete(), Err(NTE_DEVICE_NOT_READY));
    });
    key.sign(NONE, DIGEST).unwrap();
}

#[test]
fn an_ended_login_is_not_a_missing_key() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    let (key, admin) = (provider.create("key").unwrap(), service.admin());
    let calls: [&dyn Fn() -> Result<(), i32>; 4] = [
        &|| provider.open("key").map(drop),
        &|| provider.list().map(drop),
        &|| key.sign(NONE, DIGEST).map(drop),
        &|| key.delete(),
    ];
    for (index, call) in calls.iter().enumerate() {
        let password = format!("pass:word {index}");
        let change = api::ChangePassword {
            role: Role::CryptoUser,
            name: b"user",
            current: b"",
            password: password.as_bytes(),
        };
        admin.call(&change).unwrap();
        assert_eq!(call(), Err(NTE_INCORRECT_PASSWORD));
        service.set("CLOUDHSM_PIN", format!("user:{password}"));
        assert_eq!(call(), Ok(()));
    }
}

#[test]
fn a_refused_password_is_sent_once() {
    let service = Service::start();
    let open = || Provider::new()?.open("key");
    for (pin, status, attempts) in [
        ("", NTE_UI_REQUIRED, 0),
        ("1234", NTE_UI_REQUIRED, 0),
        ("user:", NTE_UI_REQUIRED, 0),
        ("user:wrong", NTE_INCORRECT_PASSWORD, 1),
        ("user:other", NTE_INCORRECT_PASSWORD, 2),
        ("USER:wrong", NTE_INCORRECT_PASSWORD, 2),
        ("user:1234", NTE_BAD_KEYSET, 0),
    ] {
        service.set("CLOUDHSM_PIN", pin);
        for thread in [(); 8].map(|()| std::thread::spawn(open)) {
            assert_eq!(thread.join().unwrap(), Err(status), "{pin}");
        }
        let state = service.anonymous().call(&api::GetTokenState {
            user: b"user",
            admin: b"",
        });
        assert_eq!(state.unwrap().user_attempts, attempts, "{pin}");
    }
}

#[test]
fn a_locked_user_continues_once_it_is_unlocked() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    for attempt in 0..api::ATTEMPTS_MAX {
        service
            .anonymous()
            .log_in(Role::CryptoUser, "user", &[b'a' + attempt; 8])
            .unwrap_err();
    }
    assert_eq!(provider.create("key"), Err(NTE_AUTHENTICATION_IGNORED));
    service
        .admin()
        .call(&api::UnlockUser {
            role: Role::CryptoUser,
            name: b"user",
        })
        .unwrap();
    provider.create("key").unwrap();
}

#[test]
fn one_of_several_clusters_must_be_selected() {
    let service = Service::start();
    let path = service.file("pkcs11.toml");
    let own = fs::read_to_string(&path).unwrap();
    fs::write(
        path,
        format!("[[cluster]]\nname = 'other'\nsocket = 'absent'\n{own}"),
    )
    .unwrap();
    for (name, status) in [
        ("", NTE_PROVIDER_DLL_FAIL),
        ("unknown", NTE_PROVIDER_DLL_FAIL),
        ("other", NTE_DEVICE_NOT_READY),
        ("development", NTE_BAD_KEYSET),
    ] {
        service.set("STRONGROOM_CNG_CLUSTER", name);
        assert_eq!(
            Provider::new().and_then(|provider| provider.open("key")),
            Err(status)
        );
    }
}

#[test]
fn the_trace_has_one_line_for_each_call_and_no_secret() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    for pin in ["hunter2", "user:hunter2", "hunter2:user", "user:1234"] {
        service.set("CLOUDHSM_PIN", pin);
        provider.open("two\nlines").unwrap_err();
    }
    provider
        .create("key")
        .unwrap()
        .set("SmartCardPin", b"hunter2")
        .unwrap_err();
    let trace = fs::read_to_string(service.file("trace")).unwrap();
    assert_eq!(trace.lines().count(), 8, "{trace}");
    assert!(
        trace.contains(r#"name="two\nlines", spec=0x0, flags=0x0): 0x80090016 the user has no"#)
    );
    assert!(trace.contains(r#""SmartCardPin", value=*,"#) && !trace.contains("hunter2"));
}
