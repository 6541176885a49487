//! GetRandomPassword, and the random characters of ARNs.

use strongroom_aws::secretsmanager::{
    GetRandomPasswordRequest, GetRandomPasswordResponse, RandomPasswordType,
};
use strongroom_aws::text::secretsmanager as text;
use strongroom_base::{Env, Secret};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;

use super::rules::invalid_parameter;

const DEFAULT_LENGTH: usize = 32;

/// Returns whether a character is of one type, such as digits.
type CharacterType = fn(&u8) -> bool;

/// Secrets Manager API, GetRandomPassword.
pub(super) struct GetRandomPassword;

impl Operation for GetRandomPassword {
    type Input = GetRandomPasswordRequest;
    type Output = GetRandomPasswordResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let password = generate(request.env(), request.input())?;
        Ok(GetRandomPasswordResponse {
            random_password: Some(RandomPasswordType(password)),
        })
    }
}

/// Returns `length` random letters and digits.
pub(super) fn alphanumeric(env: &Env, length: usize) -> String {
    let alphabet: Vec<u8> = (0..=127).filter(u8::is_ascii_alphanumeric).collect();
    (0..length)
        .filter_map(|_| choose(env, &alphabet))
        .map(char::from)
        .collect()
}

fn generate(env: &Env, input: &GetRandomPasswordRequest) -> Result<Secret<String>, Failure> {
    let excluded = input
        .exclude_characters
        .as_ref()
        .map_or("", |text| text.as_str());
    let is_wanted = |byte: &u8| !excluded.as_bytes().contains(byte);
    let types: [(Option<bool>, CharacterType); 4] = [
        (
            input.exclude_lowercase.map(|flag| flag.0),
            u8::is_ascii_lowercase,
        ),
        (
            input.exclude_uppercase.map(|flag| flag.0),
            u8::is_ascii_uppercase,
        ),
        (input.exclude_numbers.map(|flag| flag.0), u8::is_ascii_digit),
        (
            input.exclude_punctuation.map(|flag| flag.0),
            u8::is_ascii_punctuation,
        ),
    ];
    let included = types
        .into_iter()
        .filter(|(is_excluded, _)| *is_excluded != Some(true));
    let characters = |(_, is_of_type)| (0..=127).filter(is_of_type).filter(is_wanted).collect();
    let mut types: Vec<Vec<u8>> = included.map(characters).collect();
    if input.include_space.is_some_and(|flag| flag.0) && is_wanted(&b' ') {
        types.push(vec![b' ']);
    }
    let alphabet = types.concat();
    if input.require_each_included_type.is_some_and(|flag| !flag.0) {
        types.clear();
    }
    let length = input
        .password_length
        .and_then(|length| usize::try_from(length.0).ok());
    let length = length.unwrap_or(DEFAULT_LENGTH);
    if length < types.len() {
        return Err(invalid_parameter(text::PASSWORD_TOO_SHORT));
    }
    let mut password = Secret::new(String::with_capacity(length));
    let required = types.iter().map(Vec::as_slice);
    for set in required
        .chain(std::iter::repeat(alphabet.as_slice()))
        .take(length)
    {
        let byte = choose(env, set).ok_or_else(|| invalid_parameter(text::NO_CHARACTERS))?;
        // Inserting at a random place shuffles the required characters.
        let place = below(env, password.expose().len() + 1);
        password.expose_mut().insert(place, char::from(byte));
    }
    Ok(password)
}

fn choose(env: &Env, set: &[u8]) -> Option<u8> {
    set.get(below(env, set.len())).copied()
}

/// Returns a random number below `bound`, or 0 if `bound` is 0. The bias is below 2^-51.
fn below(env: &Env, bound: usize) -> usize {
    let number = u64::from_le_bytes(env.random_bytes()).checked_rem(bound as u64);
    number
        .and_then(|number| usize::try_from(number).ok())
        .unwrap_or(0)
}
