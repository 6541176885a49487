//! The restrictions of the FIPS mode.

use strongroom_key_protocol::application::{self as api, Purpose};
use strongroom_key_protocol::attribute::Attributes;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};
use strongroom_key_protocol::mode::Mode;

use crate::harness::{Disk, Harness, error_code, start};

fn create(mode: Mode) -> Harness {
    let mut disk = Disk::default();
    disk.mode = Some(mode);
    start(disk).unwrap()
}

#[test]
fn a_cluster_keeps_the_mode_that_it_was_created_with() {
    for (mode, other, header) in [
        (Mode::Unrestricted, Mode::Fips, b"SRCLUS\x00\x01"),
        (Mode::Fips, Mode::Unrestricted, b"SRCLUS\x00\x02"),
    ] {
        let mut disk = create(mode).disk.lock().unwrap().clone();
        assert!(disk.cluster.starts_with(header));
        disk.mode = Some(other);
        let restarted = start(disk.clone()).unwrap();
        assert_eq!(restarted.client().call(&api::GetMode {}).ok(), Some(mode));
        // Exchanges formats 1 and 2.
        disk.cluster[7] ^= 3;
        assert!(start(disk).is_err());
    }
}

#[test]
fn the_hsm_refuses_mechanisms_whatever_the_client_checks() {
    for mode in Mode::ALL {
        let harness = create(*mode);
        let hsm = harness.client();
        let (key, data, template) = (1, b"data".as_slice(), Attributes::empty());
        let mechanism = ckm::RSA_PKCS;
        let codes = [
            error_code(hsm.call(&api::Decrypt {
                mechanism,
                parameter: Parameter::None,
                key,
                data,
            })),
            error_code(hsm.call(&api::WrapKey {
                mechanism,
                parameter: Parameter::None,
                wrapping: key,
                key,
            })),
            error_code(hsm.call(&api::UnwrapKey {
                mechanism,
                parameter: Parameter::None,
                unwrapping: key,
                wrapped: data,
                template,
            })),
            error_code(hsm.call(&api::InitOperation {
                purpose: Purpose::Sign,
                mechanism: ckm::EDDSA,
                parameter: Parameter::None,
                key,
            })),
        ];
        for code in codes {
            assert_eq!(code == ErrorCode::MechanismInvalid, *mode == Mode::Fips);
        }
    }
}
