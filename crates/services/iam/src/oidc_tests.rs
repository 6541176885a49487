use std::sync::{Arc, LazyLock};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use strongroom_aws::error::Refusal;
use strongroom_core::identity::oidc::{Providers, Registration, Unverified, WebIdentity};
use strongroom_crypto::der::{self, Reader};
use strongroom_crypto::signature::{
    Curve, EcKeyPair, Ed25519KeyPair, Hash, Input, RsaKeyPair, RsaKeySize, RsaPadding,
};
use strongroom_policy::{Undetermined, Values};

pub(crate) const ISSUER: &str = "https://idp.example.com/realm";
pub(crate) const HOST: &str = "idp.example.com/realm";
pub(crate) const AUDIENCE: &str = "sts.example.com";
const NOW: i64 = 1_800_000_000;

/// An identity provider's key pair.
pub(crate) enum Signer {
    Rsa(&'static RsaKeyPair, RsaPadding, Hash),
    Ec(Box<EcKeyPair>),
    Ed25519(Box<Ed25519KeyPair>),
}

static RSA: LazyLock<RsaKeyPair> = LazyLock::new(|| RsaKeyPair::generate(RsaKeySize::Rsa2048));

fn encode(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

impl Signer {
    pub(crate) fn es256() -> Self {
        Self::Ec(Box::new(EcKeyPair::generate(Curve::P256)))
    }

    fn all() -> Vec<(&'static str, Self)> {
        vec![
            ("RS256", Self::Rsa(&RSA, RsaPadding::Pkcs1, Hash::Sha256)),
            ("RS384", Self::Rsa(&RSA, RsaPadding::Pkcs1, Hash::Sha384)),
            ("RS512", Self::Rsa(&RSA, RsaPadding::Pkcs1, Hash::Sha512)),
            ("PS256", Self::Rsa(&RSA, RsaPadding::Pss, Hash::Sha256)),
            ("ES256", Self::es256()),
            (
                "ES384",
                Self::Ec(Box::new(EcKeyPair::generate(Curve::P384))),
            ),
            (
                "ES512",
                Self::Ec(Box::new(EcKeyPair::generate(Curve::P521))),
            ),
            ("EdDSA", Self::Ed25519(Box::new(Ed25519KeyPair::generate()))),
        ]
    }

    pub(crate) fn jwk(&self, id: &str) -> Value {
        let spki = match self {
            Self::Rsa(key, ..) => key.public_spki(),
            Self::Ec(key) => key.public_spki(),
            Self::Ed25519(key) => key.public_spki(),
        };
        let mut inside = Reader::new(der::read_one(der::SEQUENCE, &spki).unwrap());
        inside.read(der::SEQUENCE).unwrap();
        let key = der::whole_bytes(inside.read(der::BIT_STRING).unwrap()).unwrap();
        match self {
            Self::Rsa(..) => {
                let mut numbers = Reader::new(der::read_one(der::SEQUENCE, key).unwrap());
                let modulus = &numbers.read(der::INTEGER).unwrap()[1..];
                let exponent = numbers.read(der::INTEGER).unwrap();
                json!({"kty": "RSA", "kid": id, "n": encode(modulus), "e": encode(exponent)})
            }
            Self::Ec(pair) => {
                let (x, y) = key[1..].split_at(key.len() / 2);
                let curve = match pair.curve() {
                    Curve::P256 => "P-256",
                    Curve::P384 => "P-384",
                    _ => "P-521",
                };
                json!({"kty": "EC", "kid": id, "crv": curve, "x": encode(x), "y": encode(y)})
            }
            Self::Ed25519(_) => {
                json!({"kty": "OKP", "kid": id, "crv": "Ed25519", "x": encode(key)})
            }
        }
    }

    fn signature(&self, signed: &str) -> Vec<u8> {
        let input = Input::Message(signed.as_bytes());
        match self {
            Self::Rsa(key, padding, hash) => key.sign(*padding, *hash, input).unwrap(),
            Self::Ec(key) => {
                let (hash, half) = match key.curve() {
                    Curve::P256 => (Hash::Sha256, 32),
                    Curve::P384 => (Hash::Sha384, 48),
                    _ => (Hash::Sha512, 66),
                };
                fixed(&key.sign(hash, input).unwrap(), half)
            }
            Self::Ed25519(key) => key.sign(signed.as_bytes()).to_vec(),
        }
    }

    /// A token with these parts, whatever they are.
    fn raw(&self, header: &str, claims: &str) -> String {
        let signed = format!("{}.{}", encode(header), encode(claims));
        let signature = self.signature(&signed);
        format!("{signed}.{}", encode(signature))
    }

    pub(crate) fn token(&self, algorithm: &str, claims: &Value) -> String {
        let header = json!({"alg": algorithm, "kid": "k1", "typ": "JWT"});
        self.raw(&header.to_string(), &claims.to_string())
    }
}

/// r and s side by side, each of `half` bytes.
fn fixed(signature: &[u8], half: usize) -> Vec<u8> {
    let mut numbers = Reader::new(der::read_one(der::SEQUENCE, signature).unwrap());
    let mut out = Vec::new();
    for _ in 0..2 {
        let number = numbers.read(der::INTEGER).unwrap();
        let zeros = number.iter().take_while(|byte| **byte == 0).count();
        let digits = &number[zeros..];
        out.extend(std::iter::repeat_n(0, half - digits.len()));
        out.extend(digits);
    }
    out
}

pub(crate) fn claims() -> Value {
    json!({"iss": ISSUER, "sub": "user:1", "aud": AUDIENCE, "iat": NOW - 10, "exp": NOW + 600})
}

pub(crate) fn providers(keys: &[Value]) -> Providers {
    let mut providers = Providers::default();
    let audiences = vec![AUDIENCE.to_owned(), "second".to_owned()];
    let set = json!({ "keys": keys }).to_string();
    providers.add(ISSUER, audiences, set.as_bytes()).unwrap();
    providers
}

fn verify(providers: &Providers, token: &str) -> Result<Arc<WebIdentity>, Refusal> {
    providers.verify(Unverified::read(token)?, &Registration::None, NOW)
}

/// The exception and text of a refused token, or nothing.
fn told(providers: &Providers, token: &str) -> (&'static str, String) {
    told_of(verify(providers, token))
}

fn told_of(verified: Result<Arc<WebIdentity>, Refusal>) -> (&'static str, String) {
    match verified {
        Ok(_) => ("", String::new()),
        Err(refusal) => {
            let (exception, text) = refusal.query();
            (exception.name(), text.to_owned())
        }
    }
}

const INVALID: &str = "InvalidIdentityToken";
const NOT_A_JWT: &str = "The ID Token provided is not a valid JWT. (You may see this error if you sent an Access Token)";
const UNKNOWN_KEY: &str = "Couldn't retrieve verification key from your identity provider, please reference AssumeRoleWithWebIdentity documentation for requirements";
const WRONG_SIGNATURE: &str = "The signature of the ID Token is not valid";

#[test]
fn tokens_verify_under_the_key_that_signed_them_and_no_other() {
    for (algorithm, signer) in Signer::all() {
        let own = providers(&[signer.jwk("k1")]);
        let token = signer.token(algorithm, &claims());
        let who = verify(&own, &token).ok().unwrap();
        assert_eq!(
            (who.host(), who.audience.as_str(), who.subject.as_str()),
            ("idp.example.com/realm", "sts.example.com", "user:1")
        );
        let (signed, signature) = token.rsplit_once('.').unwrap();
        let mut wrong = URL_SAFE_NO_PAD.decode(signature).unwrap();
        wrong[7] ^= 1;
        let token = format!("{signed}.{}", encode(&wrong));
        assert_eq!(
            told(&own, &token),
            (INVALID, WRONG_SIGNATURE.to_owned()),
            "{algorithm}"
        );
        wrong.pop();
        let token = format!("{signed}.{}", encode(&wrong));
        assert_eq!(told(&own, &token).0, INVALID, "{algorithm}");
    }
    let (signer, other) = (Signer::es256(), Signer::es256());
    let token = signer.token("ES256", &claims());
    let expected = (INVALID, WRONG_SIGNATURE.to_owned());
    assert_eq!(told(&providers(&[other.jwk("k1")]), &token), expected);
}

#[test]
fn the_algorithm_must_be_one_of_the_keys() {
    let all = Signer::all();
    for (algorithm, signer) in &all {
        let own = providers(&[signer.jwk("k1")]);
        let others = ["none", "None", "", "HS256", "PS512", "ES256K", "rs256"];
        let others = all.iter().map(|(name, _)| *name).chain(others);
        for other in others.filter(|other| other != algorithm) {
            let (name, text) = told(&own, &signer.token(other, &claims()));
            // Those of RSA are of one key, and padding or hash differs.
            let texts = [NOT_A_JWT, UNKNOWN_KEY, WRONG_SIGNATURE];
            assert_eq!(name, INVALID, "{algorithm} {other}");
            assert!(texts.contains(&text.as_str()), "{algorithm} {other} {text}");
        }
        let mut only = signer.jwk("k1");
        only["alg"] = json!(algorithm);
        let token = signer.token(algorithm, &claims());
        assert_eq!(told(&providers(&[only]), &token).0, "", "{algorithm}");
    }
    let unsigned = format!(
        "{}.{}.",
        encode(r#"{"alg":"none"}"#),
        encode(claims().to_string())
    );
    let own = providers(&[Signer::es256().jwk("k1")]);
    assert_eq!(told(&own, &unsigned), (INVALID, NOT_A_JWT.to_owned()));
}

#[test]
fn what_can_be_read_in_two_ways_is_no_token() {
    let signer = Signer::es256();
    let own = providers(&[signer.jwk("k1")]);
    let good = claims().to_string();
    let twice = good.replacen('{', r#"{"sub":"root","#, 1);
    let header = r#"{"alg":"ES256","kid":"k1"}"#;
    let rows = [
        ("good", signer.raw(header, &good), ""),
        ("a claim twice", signer.raw(header, &twice), INVALID),
        (
            "alg twice",
            signer.raw(r#"{"alg":"none","alg":"ES256"}"#, &good),
            INVALID,
        ),
        (
            "crit",
            signer.raw(r#"{"alg":"ES256","crit":["b64"],"b64":false}"#, &good),
            INVALID,
        ),
        (
            "kid is a number",
            signer.raw(r#"{"alg":"ES256","kid":1}"#, &good),
            INVALID,
        ),
        (
            "another kid",
            signer.raw(r#"{"alg":"ES256","kid":"k2"}"#, &good),
            INVALID,
        ),
        ("no kid", signer.raw(r#"{"alg":"ES256"}"#, &good), ""),
        ("not an object", signer.raw(header, "[]"), INVALID),
        ("empty claims", signer.raw(header, ""), INVALID),
        (
            "padding",
            format!("{}=", signer.raw(header, &good)),
            INVALID,
        ),
        (
            "a space",
            format!("{} ", signer.raw(header, &good)),
            INVALID,
        ),
        (
            "a fourth part",
            format!("{}.e30", signer.raw(header, &good)),
            INVALID,
        ),
        ("one part", "e30".to_owned(), INVALID),
    ];
    for (name, token, expected) in rows {
        assert_eq!(told(&own, &token).0, expected, "{name}");
    }
    // The only key of a provider may have no kid, whatever the token says.
    let without_kid = |signer: &Signer| {
        let mut key = signer.jwk("");
        key.as_object_mut().unwrap().remove("kid");
        key
    };
    let token = signer.raw(header, &good);
    let only = providers(&[without_kid(&signer)]);
    assert_eq!(told(&only, &token).0, "");
    let repeated = providers(&[signer.jwk("k1"), signer.jwk("k1")]);
    assert_eq!(told(&repeated, &token).0, "");
    let one_of_two = providers(&[without_kid(&signer), Signer::es256().jwk("k2")]);
    assert_eq!(told(&one_of_two, &token), (INVALID, UNKNOWN_KEY.to_owned()));
    let two = providers(&[signer.jwk("k1"), signer.jwk("k2")]);
    let token = signer.raw(r#"{"alg":"ES256"}"#, &good);
    assert_eq!(told(&two, &token), (INVALID, UNKNOWN_KEY.to_owned()));
}

#[test]
fn claims_must_be_there_and_hold() {
    let missing = |claim: &str| format!("Missing a required claim: {claim}");
    let expired = |expiry: i64| {
        format!(
            "Token expired: current date/time {NOW} must be before the expiration date/time {expiry}"
        )
    };
    let early = "The ID Token is not valid yet".to_owned();
    let audience = "Incorrect token audience".to_owned();
    let unusable = |claim: &str| format!("The claim {claim} of the ID Token cannot be used");
    let no = String::new;
    let source = "https://aws.amazon.com/source_identity";
    let rows = [
        ("iss", json!(null), INVALID, missing("iss")),
        (
            "iss",
            json!("https://idp.example.com"),
            INVALID,
            "No OpenIDConnect provider found in your account for https://idp.example.com"
                .to_owned(),
        ),
        ("sub", json!(null), INVALID, missing("sub")),
        ("sub", json!(7), INVALID, missing("sub")),
        ("sub", json!(""), "IDPRejectedClaim", unusable("sub")),
        (
            "sub",
            json!("a".repeat(256)),
            "IDPRejectedClaim",
            unusable("sub"),
        ),
        ("aud", json!(null), INVALID, missing("aud")),
        ("aud", json!([]), INVALID, missing("aud")),
        (
            "aud",
            json!(["sts.example.com", 7]),
            INVALID,
            missing("aud"),
        ),
        ("aud", json!("elsewhere"), INVALID, audience.clone()),
        ("aud", json!("second"), "", no()),
        ("aud", json!(["second"]), "", no()),
        ("aud", json!(["second", "elsewhere"]), INVALID, audience),
        ("exp", json!(null), INVALID, missing("exp")),
        ("exp", json!("1800000600"), INVALID, missing("exp")),
        ("exp", json!(1e300), INVALID, missing("exp")),
        (
            "exp",
            json!(NOW - 300),
            "ExpiredTokenException",
            expired(NOW - 300),
        ),
        ("exp", json!(NOW - 299), "", no()),
        ("exp", json!(1_799_999_701.5), "", no()),
        ("iat", json!(null), INVALID, missing("iat")),
        ("iat", json!(NOW + 300), "", no()),
        ("iat", json!(NOW + 301), "IDPRejectedClaim", early.clone()),
        ("nbf", json!(NOW + 300), "", no()),
        ("nbf", json!(NOW + 301), "IDPRejectedClaim", early),
        ("nbf", json!("now"), INVALID, missing("nbf")),
        (source, json!("dave"), "", no()),
        (
            source,
            json!("AWS:dave"),
            "IDPRejectedClaim",
            unusable(source),
        ),
        (source, json!("d"), "IDPRejectedClaim", unusable(source)),
    ];
    let signer = Signer::es256();
    let own = providers(&[signer.jwk("k1")]);
    for (name, value, exception, text) in rows {
        let mut claims = claims();
        claims[name] = value.clone();
        if value.is_null() {
            claims.as_object_mut().unwrap().remove(name);
        }
        let found = told(&own, &signer.token("ES256", &claims));
        assert_eq!(found, (exception, text), "{name} {value}");
    }
}

#[test]
fn of_several_audiences_the_authorized_party_is_meant() {
    let signer = Signer::es256();
    let own = providers(&[signer.jwk("k1")]);
    let rows = [
        (json!("second"), Some("second")),
        (json!(AUDIENCE), Some(AUDIENCE)),
        (json!("third"), None),
    ];
    for (party, meant) in rows {
        let mut claims = claims();
        claims["aud"] = json!([AUDIENCE, "second"]);
        claims["azp"] = party;
        let who = verify(&own, &signer.token("ES256", &claims)).ok();
        assert_eq!(who.as_ref().map(|who| who.audience.as_str()), meant);
    }
}

#[test]
fn claims_are_condition_keys_under_the_host() {
    let signer = Signer::es256();
    let mut claims = claims();
    claims["amr"] = json!(["authenticated", "mfa"]);
    claims["Repo"] = json!("Org/Repo");
    claims["TWICE"] = json!(2);
    claims["twice"] = json!(1);
    claims["deep"] = json!({"a": 1});
    claims["mixed"] = json!(["a", 7, null]);
    claims["sure"] = json!(true);
    let own = providers(&[signer.jwk("k1")]);
    let who = verify(&own, &signer.token("ES256", &claims)).ok().unwrap();
    let many = vec!["authenticated".into(), "mfa".into()];
    let rows = [
        (
            "idp.example.com/realm:sub",
            Some(Ok(Values::One("user:1".into()))),
        ),
        (
            "idp.example.com/realm:aud",
            Some(Ok(Values::One(AUDIENCE.into()))),
        ),
        ("idp.example.com/realm:amr", Some(Ok(Values::Many(many)))),
        (
            "idp.example.com/realm:repo",
            Some(Ok(Values::One("Org/Repo".into()))),
        ),
        (
            "idp.example.com/realm:sure",
            Some(Ok(Values::One("true".into()))),
        ),
        (
            "idp.example.com/realm:mixed",
            Some(Ok(Values::Many(vec!["a".into(), "7".into()]))),
        ),
        ("idp.example.com/realm:deep", Some(Ok(Values::Absent))),
        ("idp.example.com/realm:none", Some(Ok(Values::Absent))),
        (
            "idp.example.com/realm:twice",
            Some(Ok(Values::Spellings(vec![
                ("TWICE".into(), Values::One("2".into())),
                ("twice".into(), Values::One("1".into())),
            ]))),
        ),
        ("idp.example.com:sub", None),
        ("aws:sub", None),
    ];
    for (key, expected) in rows {
        assert_eq!(who.values(key), expected, "{key}");
    }
}

/// STS API, AssumeRoleWithWebIdentity: claims by which a provider limits sessions.
#[test]
fn claims_that_limit_sessions_must_be_well_formed() {
    let signer = Signer::es256();
    let own = providers(&[signer.jwk("k1")]);
    let roles = "https://aws.amazon.com/roles";
    let duration = "https://aws.amazon.com/session_duration";
    let name = "https://aws.amazon.com/role_session_name";
    let rows = [
        (roles, json!(["arn:aws:iam::000000000000:role/a"]), true),
        (roles, json!([]), true),
        (roles, json!("arn:aws:iam::000000000000:role/a"), true),
        (roles, json!([1]), false),
        (duration, json!(900), true),
        (duration, json!("43200"), true),
        (duration, json!(899), false),
        (duration, json!("43201"), false),
        (duration, json!(900.5), false),
        (duration, json!("an hour"), false),
        (duration, json!([900]), false),
        (name, json!("a@b"), true),
        (name, json!("a"), false),
        (name, json!("a b"), false),
        (name, json!("a".repeat(65)), false),
    ];
    for (claim, value, is_taken) in rows {
        let mut claims = claims();
        claims[claim] = value.clone();
        let found = told(&own, &signer.token("ES256", &claims));
        let expected = match is_taken {
            true => ("", String::new()),
            false => {
                let text = format!("The claim {claim} of the ID Token cannot be used");
                (INVALID, text)
            }
        };
        assert_eq!(found, expected, "{claim} {value}");
    }
    let mut claims = claims();
    claims[roles] = json!(["a", "b"]);
    let who = verify(&own, &signer.token("ES256", &claims)).ok().unwrap();
    let named = ["a", "c"].map(|role| who.names_role(role));
    assert_eq!(named, [Some(true), Some(false)]);
}

#[test]
fn azp_replaces_aud_as_the_client_id() {
    let signer = Signer::es256();
    let own = providers(&[signer.jwk("k1")]);
    let one = |value: &'static str| Values::One(value.into());
    let both = Values::Many(vec!["a".into(), "b".into()]);
    for (aud, azp, original) in [
        (json!("api"), json!(AUDIENCE), Some(one("api"))),
        (json!(["api"]), json!(AUDIENCE), Some(one("api"))),
        (json!(["a", "b"]), json!(AUDIENCE), Some(both)),
        (json!(AUDIENCE), json!(null), Some(one(AUDIENCE))),
        (json!(AUDIENCE), json!("other-client"), None),
        (json!(AUDIENCE), json!(["other-client"]), None),
        (json!([]), json!(AUDIENCE), None),
    ] {
        let mut claims = claims();
        (claims["aud"], claims["azp"]) = (aud, azp);
        let who = verify(&own, &signer.token("ES256", &claims)).ok();
        assert_eq!(who.is_some(), original.is_some(), "{claims}");
        if let Some(who) = who {
            let key = |name| format!("{}:{name}", who.host().to_lowercase());
            assert_eq!(who.values(&key("aud")), Some(Ok(one(AUDIENCE))));
            assert_eq!(who.values(&key("oaud")), original.map(Ok));
        }
    }
}

#[test]
fn an_account_says_itself_whom_tokens_may_be_for() {
    let signer = Signer::es256();
    let own = providers(&[signer.jwk("k1")]);
    let unknown = |issuer: &str| {
        let text = format!("No OpenIDConnect provider found in your account for {issuer}");
        (INVALID, text)
    };
    let wrong = || (INVALID, "Incorrect token audience".to_owned());
    let none = || ("", String::new());
    let ids = |id: &str| Registration::ClientIds(vec![id.to_owned()]);
    let other = "https://other.example.com";
    let rows = [
        (ISSUER, AUDIENCE, Registration::None, none()),
        (ISSUER, "app", Registration::None, wrong()),
        (ISSUER, "app", ids("app"), none()),
        (ISSUER, AUDIENCE, ids("app"), wrong()),
        (
            ISSUER,
            AUDIENCE,
            Registration::ClientIds(Vec::new()),
            wrong(),
        ),
        (ISSUER, AUDIENCE, Registration::Deleted, unknown(ISSUER)),
        (other, AUDIENCE, Registration::None, unknown(other)),
        (
            other,
            AUDIENCE,
            ids(AUDIENCE),
            (INVALID, UNKNOWN_KEY.to_owned()),
        ),
    ];
    for (issuer, audience, registration, expected) in rows {
        let mut claims = claims();
        claims["iss"] = json!(issuer);
        claims["aud"] = json!(audience);
        let token = signer.token("ES256", &claims);
        let unverified = Unverified::read(&token).ok().unwrap();
        let verified = own.verify(unverified, &registration, NOW);
        assert_eq!(
            told_of(verified),
            expected,
            "{issuer} {audience} {registration:?}"
        );
    }
}

#[test]
fn what_is_no_provider_is_not_taken() {
    let key = Signer::es256().jwk("k1");
    let set = |keys: Value| json!({ "keys": keys }).to_string();
    let with = |name: &str, value: &str| {
        let mut key = key.clone();
        key[name] = json!(value);
        set(json!([key]))
    };
    let good = set(json!([key]));
    let rows = [
        ("http://idp.example.com", &good),
        ("https://", &good),
        ("https://idp.example.com?x", &good),
        ("https://user@idp.example.com", &good),
        ("https://IDP.example.com", &good),
        ("https://idp.example.com:", &good),
        ("https://idp.example.com:0", &good),
        ("https://idp.example.com:+1", &good),
        ("https://idp.example.com:65536", &good),
        ("https://idp.example.com:1:2", &good),
        (ISSUER, &set(json!([]))),
        (ISSUER, &"[]".to_owned()),
        (ISSUER, &String::new()),
        (ISSUER, &with("d", "AAAA")),
        (ISSUER, &set(json!([{"kty": "oct", "k": "AAAA"}]))),
        (ISSUER, &with("use", "enc")),
        (ISSUER, &with("alg", "ES384")),
        (ISSUER, &with("x", "AAAA")),
        (ISSUER, &with("crv", "P-224")),
    ];
    for (issuer, keys) in rows {
        let mut providers = Providers::default();
        let added = providers.add(issuer, vec![AUDIENCE.to_owned()], keys.as_bytes());
        assert!(added.is_err(), "{issuer} {keys}");
    }
    let mut providers = Providers::default();
    let mut add = |audiences: &[&str]| {
        let audiences = audiences.iter().map(|one| (*one).to_owned()).collect();
        providers.add(ISSUER, audiences, good.as_bytes()).is_ok()
    };
    assert!(!add(&[]));
    assert!(add(&["a"]));
    assert!(!add(&["a"]));
}

pub(crate) const NESTED: &str = "https://aws.amazon.com/tags";
pub(crate) const FLAT_TYPE: &str = "https://aws.amazon.com/tags/principal_tags/type";
pub(crate) const FLAT_TRANSITIVE: &str = "https://aws.amazon.com/tags/transitive_tag_keys";

pub(crate) fn claims_with(more: &Value) -> Value {
    let mut claims = claims();
    claims
        .as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    claims
}

fn check_rejected(more: &Value, reason: &str) {
    let signer = Signer::es256();
    let token = signer.token("ES256", &claims_with(more));
    let (exception, text) = told(&providers(&[signer.jwk("k1")]), &token);
    assert_eq!(exception, "IDPRejectedClaim", "{more}");
    assert!(text.contains(reason), "{more}: {text}");
}

#[test]
fn tag_claims_that_are_not_understood_are_refused() {
    for value in [
        json!(null),
        json!(7),
        json!(true),
        json!([]),
        json!(["a", "b"]),
        json!({}),
    ] {
        if !value.is_number() && !value.is_boolean() {
            check_rejected(&json!({FLAT_TYPE: value}), "one string");
        }
        check_rejected(
            &json!({NESTED: {"principal_tags": {"type": value}}}),
            "one string",
        );
    }
    for value in [
        json!(null),
        json!("{}"),
        json!({}),
        json!({"type": ["a"]}),
        json!({"principal_tags": []}),
        json!([{"principal_tags": {}}]),
        json!({"principal_tags": {}, "Principal_Tags": {"type": ["a"]}}),
    ] {
        check_rejected(&json!({NESTED: value}), "must be an object");
    }
    for value in [
        json!(null),
        json!([null]),
        json!([7]),
        json!({}),
        json!("a,b"),
    ] {
        check_rejected(&json!({FLAT_TRANSITIVE: value}), "must list");
    }
    let nested = json!({"principal_tags": {"type": ["a"]}, "transitive_tag_keys": ["type"]});
    let too_many = (0..51).map(|number| (format!("{FLAT_TYPE}{number}"), "a"));
    for (more, reason) in [
        (json!({NESTED: nested, FLAT_TYPE: "b"}), "repeated"),
        (
            json!({FLAT_TYPE: "a", FLAT_TYPE.replace("type", "Type"): "a"}),
            "repeated",
        ),
        (json!({NESTED: nested, FLAT_TRANSITIVE: []}), "differ"),
        (json!({FLAT_TYPE.replace("type", ""): "a"}), "1 to 128"),
        (json!({FLAT_TYPE: "a".repeat(257)}), "up to 256"),
        (json!({NESTED.replace('.', r"\."): nested}), "its name"),
        (too_many.collect(), "at most 50"),
        (json!({"_claim_names": {FLAT_TYPE: "src1"}}), "token itself"),
        (
            json!({"https://aws": {"amazon": {"com/tags": nested}}}),
            "dots",
        ),
    ] {
        check_rejected(&more, reason);
    }
}

#[test]
fn misspelled_binding_claims_are_refused() {
    for name in [
        "https://aws.amazon.com/Tags",
        "https://aws.amazon.com/tags/",
        "https://aws.amazon.com/tags/type",
        "https://aws.amazon.com/tags/principal_tags",
        "https://aws.amazon.com/tags.principal_tags.type",
        "https://aws.amazon.com/tags/transitive_tag_keys/0",
        "https://aws.amazon.com/principal_tags/type",
        "https://aws.amazon.com/SAML/Attributes/PrincipalTag:type",
        "https://AWS.amazon.com/tags/principal_tags/type",
        "http://aws.amazon.com/tags/principal_tags/type",
        " aws.amazon.com/roles",
        "https://aws.amazon.com/SourceIdentity",
        "https://aws.amazon.com/session-duration",
        "https://aws.amazon.com/RoleSessionName",
    ] {
        check_rejected(&json!({name: "value"}), &format!("{name} of the ID Token"));
    }
}

#[test]
fn a_repeated_tag_claim_is_refused() {
    let signer = Signer::es256();
    let claims = claims_with(&json!({FLAT_TYPE: "a", "again": "b"})).to_string();
    let token = signer.raw(r#"{"alg":"ES256"}"#, &claims.replace("again", FLAT_TYPE));
    assert_eq!(
        told(&providers(&[signer.jwk("k1")]), &token),
        (INVALID, NOT_A_JWT.to_owned())
    );
}

#[test]
fn only_google_may_omit_the_scheme_of_its_issuer() {
    let (signer, google) = (Signer::es256(), "https://accounts.google.com");
    let mut own = providers(&[signer.jwk("k1")]);
    let keys = json!({"keys": [signer.jwk("k1")]}).to_string();
    own.add(google, vec![AUDIENCE.to_owned()], keys.as_bytes())
        .unwrap();
    for (claim, issuer) in [
        (google, Some(google)),
        ("accounts.google.com", Some(google)),
        ("http://accounts.google.com", None),
        (HOST, None),
    ] {
        let token = signer.token("ES256", &claims_with(&json!({"iss": claim})));
        let who = verify(&own, &token).ok();
        assert_eq!(
            who.as_ref().map(|who| who.issuer.as_str()),
            issuer,
            "{claim}"
        );
    }
}

#[test]
fn groups_outside_the_token_are_undetermined() {
    let signer = Signer::es256();
    let own = providers(&[signer.jwk("k1")]);
    for (more, expected) in [
        (json!({"_claim_names": {"Groups": "a"}}), Err(Undetermined)),
        (json!({"hasgroups": true}), Err(Undetermined)),
        (json!({"hasgroups": false}), Ok(Values::Absent)),
        (json!({"_claim_names": {"other": "a"}}), Ok(Values::Absent)),
        (
            json!({"_claim_names": {"groups": "a"}, "Groups": "staff"}),
            Err(Undetermined),
        ),
        (
            json!({"_claim_names": {"Groups": "a", "groups": "a"}, "Groups": "staff"}),
            Err(Undetermined),
        ),
        (
            json!({"hasgroups": true, "GROUPS": "staff"}),
            Err(Undetermined),
        ),
        (
            json!({"_claim_names": {"Groups": "a"}, "Groups": "staff"}),
            Ok(Values::One("staff".into())),
        ),
    ] {
        let mut claims = claims_with(&more);
        claims.as_object_mut().unwrap().remove("groups");
        let who = verify(&own, &signer.token("ES256", &claims)).ok().unwrap();
        assert_eq!(
            who.values("idp.example.com/realm:groups"),
            Some(expected),
            "{more}"
        );
    }
}
