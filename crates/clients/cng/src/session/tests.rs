use std::cell::Cell;
use std::path::Path;

use windows_sys::Win32::Foundation::NTE_UI_REQUIRED;

use super::*;
use crate::credentials::unusable;

thread_local!(static ACCOUNT: Cell<u8> = const { Cell::new(1) });

#[test]
fn impersonated_accounts_share_no_session_and_no_credential() {
    let host = Host {
        account: || Ok(vec![ACCOUNT.get()]),
        credentials: || Err(unusable("the entry was read")),
    };
    let text = "[[cluster]]\nname = 'a'\nsocket = 'absent'";
    let clusters = Configuration::parse(Path::new("a"), text).unwrap().clusters;
    let open = || Session::of_caller(host, &clusters[0]).unwrap();
    let first = open();
    assert!(Arc::ptr_eq(&first, &open()));
    assert_eq!(first.user().unwrap_err().status, NTE_UI_REQUIRED);
    ACCOUNT.set(2);
    assert!(!Arc::ptr_eq(&first, &open()));
    assert_eq!(first.user().unwrap_err().status, NTE_PERM);
}
