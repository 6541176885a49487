//! Devices for a second factor on a bench, which show their codes as an app on a phone does: from the seed alone.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_base::Clock;
use strongroom_crypto::one_time_codes::OneTimeCodes;

use super::{Bench, Xml};

const BASE_32: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/// A device, as whoever made it has it.
pub struct Device {
    pub serial_number: String,
    codes: OneTimeCodes,
}

impl Device {
    /// Makes a device that nobody has.
    pub async fn new(bench: &Bench, name: &str) -> Self {
        let parameters = [("VirtualMFADeviceName", name)];
        let (root, operation) = (bench.root(), "CreateVirtualMFADevice");
        let made = bench.query_with(&root, bench.service("iam"), operation, &parameters);
        Self::shown(&made.await.unwrap())
    }

    /// Makes a device and gives it to a user. Its codes of now and of the next step still count.
    pub async fn of(bench: &Bench, user: &str) -> Self {
        let device = Self::new(bench, user).await;
        let codes = [device.code(bench, -2), device.code(bench, -1)];
        let parameters = device.parameters(user, &codes);
        let root = bench.root();
        let answer = bench.query_with(&root, bench.service("iam"), "EnableMFADevice", &parameters);
        answer.await.unwrap();
        device
    }

    /// The device of an answer that shows its seed.
    pub fn shown(answer: &Xml) -> Self {
        let seed = STANDARD.decode(answer.one("Base32StringSeed")).unwrap();
        Self {
            serial_number: answer.one("SerialNumber").to_owned(),
            codes: OneTimeCodes::new(&from_base_32(&String::from_utf8(seed).unwrap())),
        }
    }

    /// The code that it shows so many steps from now.
    pub fn code(&self, bench: &Bench, ahead: i64) -> String {
        let step = bench.clock.now().seconds() / 30 + ahead;
        let code = self.codes.at(u64::try_from(step).unwrap());
        String::from_utf8(code.expose().to_vec()).unwrap()
    }

    /// What an operation on this device of a user takes that also takes two codes.
    pub fn parameters<'p>(
        &'p self,
        user: &'p str,
        codes: &'p [String; 2],
    ) -> [(&'static str, &'p str); 4] {
        [
            ("UserName", user),
            ("SerialNumber", &self.serial_number),
            ("AuthenticationCode1", &codes[0]),
            ("AuthenticationCode2", &codes[1]),
        ]
    }
}

fn from_base_32(text: &str) -> Vec<u8> {
    let digits = text.chars().map(|digit| BASE_32.find(digit).unwrap());
    let bits: Vec<usize> = digits
        .flat_map(|digit| (0..5).rev().map(move |place| digit >> place & 1))
        .collect();
    let byte = |bits: &[usize; 8]| bits.iter().fold(0, |byte, bit| byte << 1 | bit);
    let bytes = bits.as_chunks().0.iter().map(byte);
    bytes.map(|byte| u8::try_from(byte).unwrap()).collect()
}
