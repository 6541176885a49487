use super::OneTimeCodes;

const SEED: &[u8] = b"12345678901234567890";

#[test]
fn codes_are_those_of_rfc_4226() {
    let codes = OneTimeCodes::new(SEED);
    let known = [
        "755224", "287082", "359152", "969429", "338314", "254676", "287922", "162583", "399871",
        "520489",
    ];
    for (step, expected) in (0..).zip(known) {
        assert!(codes.at(step).matches(expected.as_bytes()), "{step}");
    }
}

/// Appendix B has eight digits; six are the last of them.
#[test]
fn codes_are_those_of_rfc_6238() {
    let codes = OneTimeCodes::new(SEED);
    for (seconds, expected) in [
        (59, "94287082"),
        (1_111_111_109, "07081804"),
        (1_111_111_111, "14050471"),
        (1_234_567_890, "89005924"),
        (2_000_000_000, "69279037"),
        (20_000_000_000, "65353130"),
    ] {
        let code = codes.at(seconds / 30);
        assert!(code.matches(&expected.as_bytes()[2..]), "{seconds}");
    }
}
