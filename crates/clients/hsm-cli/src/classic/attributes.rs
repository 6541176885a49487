//! Key attributes by number. The numbers are those of PKCS#11, except for the two defined here.

use strongroom_base::hex;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, Kind};

use super::context::{self, Context, call_as_owner};
use super::options::Options;
use super::status::{Failure, Outcome};
use crate::approvals::Approval;
use crate::attributes::{Value, display};
use crate::key::change::set_trusted;

/// The width of flags, classes and key types in `key_mgmt_util`, including `0x`.
pub(super) const NARROW: usize = 4;
/// Their width in `cloudhsm_mgmt_util`, and that of other numbers.
pub(super) const WIDE: usize = 10;

const CHECK_VALUE: u32 = 371;
const ALL: u32 = 512;

/// The attributes that AWS's tools know.
const KNOWN: &[u32] = &[
    cka::CLASS,
    cka::TOKEN,
    cka::PRIVATE,
    cka::LABEL,
    cka::TRUSTED,
    cka::KEY_TYPE,
    cka::ID,
    cka::SENSITIVE,
    cka::ENCRYPT,
    cka::DECRYPT,
    cka::WRAP,
    cka::UNWRAP,
    cka::SIGN,
    cka::VERIFY,
    cka::DERIVE,
    cka::MODULUS,
    cka::MODULUS_BITS,
    cka::PUBLIC_EXPONENT,
    cka::VALUE_LEN,
    cka::EXTRACTABLE,
    cka::LOCAL,
    cka::NEVER_EXTRACTABLE,
    cka::ALWAYS_SENSITIVE,
    cka::DESTROYABLE,
    CHECK_VALUE,
    cka::EC_PARAMS,
    cka::EC_POINT,
    cka::WRAP_WITH_TRUSTED,
];

/// `listAttributes`.
pub(super) fn list(_: &mut Context, _: &Options<'_>) -> Outcome {
    let row = |number: &u32| format!("\tOBJ_ATTR_{:<24}= {number}\n", name(*number));
    Ok(KNOWN.iter().chain(&[ALL]).map(row).collect())
}

/// Returns the name and the value of one attribute or of all, each on a line.
pub(super) fn format(key: &api::Object, wanted: u64, width: usize) -> Outcome {
    let key = Attributes::from_encoded(&key.attributes);
    let lines = |number: &u32| {
        let value = value(key, *number, width)?;
        Some(format!("OBJ_ATTR_{}\n{value}\n", name(*number)))
    };
    if wanted == u64::from(ALL) {
        return Ok(KNOWN.iter().filter_map(lines).collect());
    }
    lines(&known(wanted)?).ok_or_else(|| Failure::new("Keys of this type have no such attribute"))
}

/// `setAttribute` of `cloudhsm_mgmt_util`.
pub(super) fn set(context: &mut Context, options: &Options<'_>) -> Result<(), Failure> {
    let (key, number) = (
        options.number("HANDLE")?,
        known(options.number("ATTRIBUTE")?)?,
    );
    let mut change = AttributeSet::default();
    match (number, cka::kind(number)) {
        (cka::TRUSTED, _) => {
            let is_trusted = options.flag("VALUE")?;
            let connection = context.session.logged_in()?;
            return Ok(set_trusted(
                connection,
                key,
                is_trusted,
                &Approval::default(),
            )?);
        }
        (cka::LABEL | cka::ID, _) => change.set(number, options.text("VALUE")?),
        (_, Some(Kind::Flag)) => change.set_flag(number, options.flag("VALUE")?),
        _ => return Err(Failure::new("This attribute cannot be set")),
    }
    let connection = context.session.crypto_user()?;
    let template = change.encode();
    let command = api::SetAttributes {
        object: context::key(connection, key)?.handle,
        template: Attributes::from_encoded(&template),
    };
    call_as_owner(connection, key, &command).map(drop)
}

/// `setAttribute` of `key_mgmt_util`. PKCS#11 changes `CKA_TOKEN` only in a copy, so the token key
/// has another handle. The session key stays until the session ends.
pub(super) fn keep_session_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    if options.number("-a")? != u64::from(cka::TOKEN) {
        return Err(Failure::new(
            "Only attribute 1 can be set here: use setAttribute of cloudhsm_mgmt_util",
        ));
    }
    let answer = context::ask("Enter the boolean attribute value (0 or 1):")?;
    match answer.expose().trim() {
        "1" => {}
        "0" => return Err(Failure::new("A token key cannot become a session key")),
        _ => return Err(Failure::unanswered("The answer must be 0 or 1")),
    }
    let connection = context.session.crypto_user()?;
    let key = context::key(connection, options.number("-o")?)?;
    if Attributes::from_encoded(&key.attributes).flag(cka::TOKEN) == Some(true) {
        return Err(Failure::new("The key is already a token key"));
    }
    let mut change = AttributeSet::default();
    change.set_flag(cka::TOKEN, true);
    let copy = connection.call(&api::CopyObject {
        object: key.handle,
        template: Attributes::from_encoded(&change.encode()),
    })?;
    Ok(format!(
        "\tToken Key Created.  Key Handle: {}\n",
        copy.handle
    ))
}

fn known(wanted: u64) -> Result<u32, Failure> {
    let found = KNOWN.iter().find(|number| u64::from(**number) == wanted);
    found
        .copied()
        .ok_or_else(|| Failure::new("There is no such attribute: see listAttributes"))
}

fn name(number: u32) -> &'static str {
    match number {
        CHECK_VALUE => "KCV",
        ALL => "ALL",
        _ => cka::name(number).unwrap_or_default(),
    }
}

fn value(key: Attributes<'_>, number: u32, width: usize) -> Option<String> {
    Some(match (number, cka::kind(number)) {
        (CHECK_VALUE, _) => match display(key).get("check-value")? {
            Value::Bytes(text) => text.clone(),
            _ => return None,
        },
        (cka::LABEL | cka::ID, _) => {
            // Another user chooses the label of a public key, which must not add lines.
            let bytes = key.get(number).unwrap_or_default();
            match str::from_utf8(bytes) {
                Ok(text) if !text.contains(char::is_control) => text.to_owned(),
                _ => format!("0x{}", hex::encode(bytes)),
            }
        }
        (cka::MODULUS, _) => hex::encode(key.get(number)?),
        (cka::CLASS | cka::KEY_TYPE, _) => format!("{:#0width$x}", key.number(number)?),
        (_, Some(Kind::Flag)) => {
            format!("{:#0width$x}", u8::from(key.flag(number) == Some(true)))
        }
        (_, Some(Kind::Number)) => format!("{:#0WIDE$x}", key.number(number)?),
        _ => format!("0x{}", hex::encode(key.get(number)?)),
    })
}
