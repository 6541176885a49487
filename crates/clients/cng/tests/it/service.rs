//! Starts an HSM for a test, and changes it behind the provider's back.

use std::ffi::OsStr;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_crypto::signature::Curve;
use strongroom_hsm_client::{Configuration, Hsm};
use strongroom_key_protocol::application::{self as api, Role};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes};
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

pub(crate) struct Service {
    child: Child,
    folder: tempfile::TempDir,
    /// `cargo test` runs all tests in one process, with one environment.
    _lock: MutexGuard<'static, ()>,
}

impl Service {
    /// Starts a development HSM, and configures the provider for its crypto user `user`.
    pub(crate) fn start() -> Self {
        static LOCK: Mutex<()> = Mutex::new(());
        let _lock = LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let folder = tempfile::tempdir().unwrap();
        let service = Self {
            child: spawn(folder.path()),
            folder,
            _lock,
        };
        service.set("STRONGROOM_PKCS11", service.file("pkcs11.toml"));
        service.set("STRONGROOM_CNG_TRACE", service.file("trace"));
        service.set("STRONGROOM_CNG_CLUSTER", "");
        service.set("CLOUDHSM_PIN", "user:1234");
        service
    }

    /// Stops the HSM while `outage` runs.
    pub(crate) fn interrupt(&mut self, outage: impl FnOnce()) {
        self.child.wait().unwrap();
        // Otherwise each call waits for a restart.
        std::fs::remove_file(self.file("hsm.sock")).unwrap();
        outage();
        self.child = spawn(self.folder.path());
    }

    pub(crate) fn set(&self, variable: &str, value: impl AsRef<OsStr>) {
        unsafe { std::env::set_var(variable, value) };
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn anonymous(&self) -> Hsm {
        Hsm::new(
            &Configuration::read(&self.file("pkcs11.toml"))
                .unwrap()
                .clusters[0],
        )
        .unwrap()
    }

    pub(crate) fn admin(&self) -> Hsm {
        let hsm = self.anonymous();
        hsm.log_in(Role::Admin, "admin", b"admin-password").unwrap();
        hsm
    }

    pub(crate) fn user(&self, name: &str) -> Hsm {
        let hsm = self.anonymous();
        hsm.log_in(Role::CryptoUser, name, b"1234").unwrap();
        hsm
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        // `wait` closes standard input, which ends the program.
        let _exited = self.child.wait();
    }
}

/// Generates a key pair as a PKCS#11 application does.
pub(crate) fn generate(hsm: &Hsm, label: &[u8], curve: Curve, more: &[(u32, &[u8])]) {
    let mut private = AttributeSet::default();
    private.set_flag(cka::TOKEN, true);
    private.set(cka::LABEL, label);
    let mut public = private.clone();
    public.set(cka::EC_PARAMS, curve.parameters());
    for (number, value) in more {
        private.set(*number, *value);
    }
    hsm.call(&api::GenerateKeyPair {
        mechanism: ckm::EC_KEY_PAIR_GEN,
        parameter: Parameter::None,
        public: Attributes::from_encoded(&public.encode()),
        private: Attributes::from_encoded(&private.encode()),
    })
    .unwrap();
}

/// Counts the objects that have these flags.
pub(crate) fn count(hsm: &Hsm, flags: &[u32]) -> usize {
    let mut template = AttributeSet::default();
    for flag in flags {
        template.set_flag(*flag, true);
    }
    let template = template.encode();
    let template = Attributes::from_encoded(&template);
    hsm.call(&api::FindObjects { template, after: 0 })
        .unwrap()
        .objects
        .0
        .len()
}

fn spawn(folder: &Path) -> Child {
    let tests = std::env::current_exe().unwrap();
    let mut places = tests.ancestors().map(|it| it.join("examples/service"));
    // `cargo test --workspace --no-run` builds the example of crates/clients/pkcs11.
    let program = places.find(|place| place.exists()).unwrap();
    let mut child = Command::new(program)
        .arg(folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut output = BufReader::new(child.stdout.take().unwrap());
    assert_ne!(output.read_line(&mut String::new()).unwrap(), 0);
    child
}
