//! What opens a sealed object, and what does not. Each remedy that a message names is run.

use std::fs;

use strongroom_base::hex;

use super::swtpm::Swtpm;
use super::{AUTH_VALUE, PIN, SECRET, seal, unseal};
use crate::wire::sized;
use crate::{Error, Pcrs, Sealed};

#[test]
fn every_policy_survives_storage_and_a_restart() {
    let Some(mut tpm) = Swtpm::start() else {
        return;
    };
    let every_pcr = Pcrs::from_bitmap([0xff; 3]).to_string();
    let long_pin = "ü".repeat(5000);
    let boot = |tpm: &Swtpm| [0, 2, 7, 23].map(|index| tpm.extend_pcr(index));
    boot(&tpm);
    let mut stored = Vec::new();
    for pcrs in ["none", "7", "0,2,7", &every_pcr] {
        // The auth value of the third PIN ends with a zero, which the TPM strips.
        for pin in [None, Some(PIN), Some("1603"), Some(&long_pin)] {
            stored.push((seal(&tpm.socket, pcrs, pin).unwrap().to_bytes(), pin));
        }
    }
    tpm.cut_power();
    boot(&tpm);
    for (bytes, pin) in stored {
        let sealed = Sealed::parse(&bytes).unwrap();
        assert_eq!(sealed.needs_pin(), pin.is_some());
        unseal(&tpm.socket, &sealed, pin).unwrap();
    }
}

#[test]
fn another_or_a_cleared_tpm_is_recognized() {
    let (Some(tpm), Some(other)) = (Swtpm::start(), Swtpm::start()) else {
        return;
    };
    let sealed = seal(&tpm.socket, "none", None).unwrap();
    tpm.run("tpm2_clear");
    for tpm in [tpm, other] {
        let error = unseal(&tpm.socket, &sealed, None).unwrap_err();
        assert!(error.is_other_tpm(), "{error}");
        assert_eq!(tpm.handles(), "");
    }
}

#[test]
fn only_a_selected_pcr_prevents_unsealing_and_costs_no_attempt() {
    let Some(tpm) = Swtpm::start() else { return };
    let sealed = seal(&tpm.socket, "0,7", Some(PIN)).unwrap();
    tpm.extend_pcr(8);
    unseal(&tpm.socket, &sealed, Some(PIN)).unwrap();
    tpm.extend_pcr(7);
    for pin in [PIN, "wrong"] {
        assert_fails!(unseal(&tpm.socket, &sealed, Some(pin)), Error::PcrsChanged);
    }
    assert_eq!((tpm.lockout_counter(), tpm.handles().as_str()), (0, ""));
}

#[test]
fn an_unallocated_bank_is_refused() {
    let Some(mut tpm) = Swtpm::start() else {
        return;
    };
    let earlier = seal(&tpm.socket, "7", None).unwrap();
    tpm.run("tpm2_pcrallocate sha1:all+sha256:none");
    tpm.cut_power();
    assert_fails!(seal(&tpm.socket, "7", None), Error::PcrNotAllocated(7));
    assert_fails!(unseal(&tpm.socket, &earlier, None), Error::PcrsChanged);
    seal(&tpm.socket, "none", None).unwrap();
    tpm.run("tpm2_pcrallocate sha256:all");
    tpm.cut_power();
    seal(&tpm.socket, "7", None).unwrap();
}

#[test]
fn each_wrong_pin_counts_once_and_a_lockout_spares_objects_without_a_pin() {
    let Some(tpm) = Swtpm::start() else { return };
    tpm.run("tpm2_dictionarylockout --setup-parameters -n 3 -t 100000 -l 100000");
    let device = &tpm.socket;
    let attended = seal(device, "7", Some(PIN)).unwrap();
    let unattended = seal(device, "7", None).unwrap();
    assert_fails!(seal(device, "7", Some("")), Error::PinRequired);
    assert_fails!(unseal(device, &attended, None), Error::PinRequired);
    assert_fails!(unseal(device, &attended, Some("")), Error::PinRequired);
    assert_fails!(unseal(device, &unattended, Some(PIN)), Error::UnexpectedPin);
    for failures in 1..=3 {
        assert_fails!(unseal(device, &attended, Some("wrong")), Error::WrongPin);
        assert_eq!(tpm.lockout_counter(), failures);
    }
    assert_fails!(unseal(device, &attended, Some(PIN)), Error::Lockout);
    assert_fails!(seal(device, "none", Some(PIN)), Error::Lockout);
    unseal(device, &unattended, None).unwrap();
    assert_eq!(tpm.handles(), "");
    tpm.run("tpm2_dictionarylockout --clear-lockout");
    unseal(device, &attended, Some(PIN)).unwrap();
}

#[test]
fn power_cuts_count_only_after_a_pin_was_used() {
    let Some(mut tpm) = Swtpm::start() else {
        return;
    };
    for (pin, failures) in [(None, 0), (Some(PIN), 1)] {
        seal(&tpm.socket, "7", pin).unwrap();
        tpm.cut_power();
        assert_eq!(tpm.lockout_counter(), failures);
    }
}

#[test]
fn an_unavailable_owner_hierarchy_is_explained() {
    let Some(mut tpm) = Swtpm::start() else {
        return;
    };
    let sealed = seal(&tpm.socket, "none", None).unwrap();
    tpm.run("tpm2_changeauth -c owner PASSWORD");
    assert_fails!(unseal(&tpm.socket, &sealed, None), Error::OwnerPassword);
    assert_eq!(tpm.lockout_counter(), 0);
    tpm.run("tpm2_changeauth -c owner -p PASSWORD");
    unseal(&tpm.socket, &sealed, None).unwrap();
    tpm.run("tpm2_hierarchycontrol -C platform shEnable clear");
    assert_fails!(unseal(&tpm.socket, &sealed, None), Error::OwnerDisabled);
    tpm.cut_power();
    unseal(&tpm.socket, &sealed, None).unwrap();
}

#[test]
fn no_altered_object_unseals_or_costs_an_attempt() {
    let Some(tpm) = Swtpm::start() else { return };
    let bytes = seal(&tpm.socket, "7", Some(PIN)).unwrap().to_bytes();
    for position in 0..bytes.len() {
        let mut altered = bytes.clone();
        altered[position] ^= 1;
        let sealed = Sealed::parse(&altered);
        let outcome = sealed.and_then(|sealed| unseal(&tpm.socket, &sealed, Some(PIN)));
        match position {
            1..=34 => assert_fails!(outcome, Error::OtherTpm),
            _ => assert_fails!(outcome, Error::Damaged),
        }
    }
    assert_eq!((tpm.lockout_counter(), tpm.handles().as_str()), (0, ""));
}

#[test]
fn tpm2_tools_derive_the_same_storage_key_and_need_the_whole_policy() {
    let Some(tpm) = Swtpm::start() else { return };
    let file = |name| tpm.folder.path().join(name);
    // Each tool leaves its objects loaded.
    let run = |line: &str| {
        tpm.run("tpm2_flushcontext -t");
        tpm.run(line)
    };
    tpm.extend_pcr(7);
    // Two coordinates of 32 zeros, as a C structure with buffers of 128 bytes.
    let coordinate = [&32_u16.to_le_bytes()[..], &[0; 128]].concat();
    fs::write(file("unique"), coordinate.repeat(2)).unwrap();
    run(
        "tpm2_createprimary -C o -g sha256 -G ecc256:aes128cfb -u unique -c key \
         -a fixedtpm|fixedparent|sensitivedataorigin|userwithauth|noda|restricted|decrypt",
    );
    run("tpm2_readpublic -c key -n name");
    for (pin, auth) in [(None, ""), (Some(PIN), AUTH_VALUE)] {
        let sealed = seal(&tpm.socket, "0,7", pin).unwrap();
        let name = fs::read(file("name")).unwrap();
        assert_eq!(hex::encode(&sealed.storage_key), hex::encode(&name));
        fs::write(file("public"), sized(&sealed.public)).unwrap();
        fs::write(file("private"), sized(&sealed.private)).unwrap();
        run("tpm2_load -C key -u public -r private -c object");

        for line in ["tpm2_unseal", "tpm2_changeauth -C key -r changed new"] {
            tpm.run("tpm2_flushcontext -t");
            let output = tpm.try_run(&format!("{line} -c object -p hex:{auth}"));
            let message = String::from_utf8(output.stderr).unwrap();
            // TPM_RC_AUTH_UNAVAILABLE or TPM_RC_AUTH_TYPE.
            assert!(
                message.contains("0x12F") || message.contains("0x124"),
                "{message}"
            );
        }

        run("tpm2_startauthsession --policy-session -S session");
        run("tpm2_policyauthvalue -S session");
        run("tpm2_policypcr -S session -l sha256:0,7");
        let secret = run(&format!(
            "tpm2_unseal -c object -p session:session+hex:{auth}"
        ));
        assert_eq!(secret.as_bytes(), SECRET);
    }
}
