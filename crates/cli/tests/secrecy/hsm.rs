//! The HSM for applications at work: root finds neither its keys nor passwords and data in it, and nothing of them in the service
//! beside it.

use strongroom_base::{Secret, hex};
use strongroom_crypto::rsa;
use strongroom_hsm_client::{Configuration, Hsm};
use strongroom_key_protocol::application::{
    CreateObject, CreateUser, Decrypt, Encrypt, GenerateKey, RevealKey, Role, Sign,
};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};
use strongroom_testkit::with_own_secret_memory;

use crate::memory::{assert_only, assert_searchable};
use crate::needles::Needles;
use crate::server::Server;
use crate::truth::random;
use crate::{block_on, may_read_memory};

/// How often each key is used.
const ROUNDS: usize = 50;
/// Of a development server.
const PIN: &[u8] = b"1234";

/// A crypto user with a password that is long enough to be searched for.
fn user(server: &Server, needles: &mut Needles) -> Hsm {
    let file = server.data().join("pkcs11.toml");
    let configuration = Configuration::read(&file).unwrap();
    let cluster = configuration.clusters.first().unwrap();
    let connect = || Hsm::new(cluster).unwrap();
    let admin = connect();
    admin.log_in(Role::Admin, "admin", PIN).unwrap();
    let password = Secret::new(hex::encode(random::<16>().expose()));
    let password = password.expose().as_bytes();
    let create = CreateUser {
        role: Role::CryptoUser,
        name: b"secrecy",
        password,
    };
    admin.call(&create).unwrap();
    needles.raw("password", password);
    let user = connect();
    user.log_in(Role::CryptoUser, "secrecy", password).unwrap();
    user
}

fn create(hsm: &Hsm, set: &AttributeSet) -> u64 {
    let template = set.encode();
    let template = Attributes::from_encoded(&template);
    hsm.call(&CreateObject { template }).unwrap().handle
}

/// AES keys: one that was brought, and one that the HSM made and showed once.
fn use_aes(hsm: &Hsm, needles: &mut Needles) {
    let brought = random::<32>();
    let mut set = AttributeSet::default();
    set.set_number(cka::CLASS, class::SECRET_KEY);
    set.set_number(cka::KEY_TYPE, key_type::AES);
    set.set_flag(cka::TOKEN, true);
    set.set(cka::VALUE, brought.expose().to_vec());
    needles.raw("AES key, brought", brought.expose());
    let mut shown = AttributeSet::default();
    shown.set_number(cka::VALUE_LEN, 32);
    shown.set_flag(cka::TOKEN, true);
    shown.set_flag(cka::SENSITIVE, false);
    shown.set_flag(cka::EXTRACTABLE, true);
    let made = hsm.call(&GenerateKey {
        mechanism: ckm::AES_KEY_GEN,
        parameter: Parameter::None,
        template: Attributes::from_encoded(&shown.encode()),
    });
    let made = made.unwrap().handle;
    let revealed = hsm.call(&RevealKey { key: made }).unwrap().attributes;
    let value = Attributes::from_encoded(revealed.expose()).get(cka::VALUE);
    needles.raw("AES key, made", value.unwrap());
    for key in [create(hsm, &set), made] {
        for round in 0..ROUNDS {
            let plaintext = random::<64>();
            let parameter = || Parameter::Gcm {
                iv: &[7; 12],
                associated: b"",
                tag_bits: 128,
            };
            let encrypted = hsm.call(&Encrypt {
                mechanism: ckm::AES_GCM,
                parameter: parameter(),
                key,
                data: plaintext.expose(),
            });
            let decrypted = hsm.call(&Decrypt {
                mechanism: ckm::AES_GCM,
                parameter: parameter(),
                key,
                data: encrypted.unwrap().data.expose(),
            });
            assert!(decrypted.unwrap().data.matches(plaintext.expose()));
            needles.raw(&format!("plaintext {round} of {key}"), plaintext.expose());
        }
    }
}

fn use_rsa(hsm: &Hsm, needles: &mut Needles) {
    let pair = rsa::PrivateKey::generate(2048).unwrap();
    let set = rsa::show_numbers(pair.to_pkcs8().expose(), |numbers| {
        let mut set = AttributeSet::default();
        set.set_number(cka::CLASS, class::PRIVATE_KEY);
        set.set_number(cka::KEY_TYPE, key_type::RSA);
        set.set_flag(cka::TOKEN, true);
        for (attribute, number) in [
            (cka::MODULUS, numbers.modulus),
            (cka::PUBLIC_EXPONENT, numbers.public_exponent),
            (cka::PRIVATE_EXPONENT, numbers.private_exponent),
            (cka::PRIME_1, numbers.prime_1),
            (cka::PRIME_2, numbers.prime_2),
            (cka::EXPONENT_1, numbers.exponent_1),
            (cka::EXPONENT_2, numbers.exponent_2),
            (cka::COEFFICIENT, numbers.coefficient),
        ] {
            set.set(attribute, number);
        }
        for (name, number) in [
            ("RSA exponent", numbers.private_exponent),
            ("RSA prime 1", numbers.prime_1),
            ("RSA prime 2", numbers.prime_2),
        ] {
            needles.number(name, number);
        }
        set
    });
    let key = create(hsm, &set.unwrap());
    for _ in 0..ROUNDS {
        let signed = hsm.call(&Sign {
            mechanism: ckm::SHA256_RSA_PKCS,
            parameter: Parameter::None,
            key,
            data: random::<32>().expose(),
        });
        assert_eq!(signed.unwrap().data.expose().len(), 256);
    }
}

#[test]
fn root_finds_no_key_password_or_plaintext_of_applications() {
    if !may_read_memory() {
        return;
    }
    let server = with_own_secret_memory(Server::dev);
    let mut needles = Needles::default();
    let hsm = user(&server, &mut needles);
    use_aes(&hsm, &mut needles);
    use_rsa(&hsm, &mut needles);
    assert_searchable(&needles);
    // The name that both were executed by.
    let control = "control: its own name";
    needles.text(control, b"strongroom");
    assert_only("service beside the HSM", server.pid(), &needles, &[control]);
    if block_on(crate::key_process::is_secret_memory_given()) {
        assert_only("HSM", server.hsm(), &needles, &[control]);
    }
}
