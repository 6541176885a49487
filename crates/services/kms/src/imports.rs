//! The operations that import and delete key material. The core's `imports` module decides which
//! material a key may accept.

use std::time::Duration;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    self as wire, AlgorithmSpec, CiphertextType, DateType, DeleteImportedKeyMaterialRequest,
    DeleteImportedKeyMaterialResponse, ExpirationModelType, GetParametersForImportRequest,
    GetParametersForImportResponse, ImportKeyMaterialRequest, ImportKeyMaterialResponse,
    ImportType, PlaintextType, WrappingKeySpec,
};
use strongroom_aws::{text, transit};
use strongroom_base::id::Region;
use strongroom_base::{Secret, UnixMillis, hex};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::failure::{Failure, refuse, refuse_with};
use strongroom_core::key_process::CallError;
use strongroom_core::keys::imports::{self, Incoming};
use strongroom_core::keys::material::{self, attributes};
use strongroom_core::storage::key::{CHANGEABLE, Key};
use strongroom_core::storage::records::{KeyOrigin, KeySpec, Millis};
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{GenerateWrappingKey, ImportKey, NewKey};
use strongroom_key_protocol::key::{
    Attributes, MaterialId, Origin, Spec, State, TokenHeader, Usage, Wrapping,
};
use strongroom_key_protocol::scheme::WrappingScheme;

use crate::turns;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// How long a wrapping key stays valid (KMS API, GetParametersForImport).
const PARAMETERS_VALID: Duration = DAY;

/// How many days ahead the expiry of imported material may be (KMS API, `ImportKeyMaterial`,
/// `ValidTo`).
const VALID_DAYS_MAX: u32 = 365;

/// KMS API, GetParametersForImport. It stores nothing: the import token is the encrypted wrapping
/// key, bound to the KMS key, its Region, the algorithm and the expiry time.
pub(super) struct GetParametersForImport;

impl Operation for GetParametersForImport {
    type Input = GetParametersForImportRequest;
    type Output = GetParametersForImportResponse;

    fn targets(input: &GetParametersForImportRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.one("kms:wrappingalgorithm", input.wrapping_algorithm.as_str());
        keys.one("kms:wrappingkeyspec", input.wrapping_key_spec.as_str());
    }

    async fn run(
        mut request: Authorized<'_, Self>,
    ) -> Result<GetParametersForImportResponse, Failure> {
        let key = request.key()?;
        key.require_state(CHANGEABLE)?;
        require_imported(key)?;
        let (spec, scheme) = wrapping(key, request.input())?;
        match spec {
            Spec::Rsa2048 => turns::to_generate(&mut request, KeySpec::Rsa2048).await?,
            Spec::Rsa3072 => turns::to_generate(&mut request, KeySpec::Rsa3072).await?,
            Spec::Rsa4096 => turns::to_generate(&mut request, KeySpec::Rsa4096).await?,
            _ => {}
        }
        let (core, key) = (request.core(), request.key()?);
        key.require_state(CHANGEABLE)?;
        let valid_to = request.env().clock.now().plus(PARAMETERS_VALID);
        let identity = key.name.identity();
        let command = GenerateWrappingKey {
            attributes: Attributes {
                spec,
                usage: Usage::Unwrap,
                state: State::Enabled,
                wrapping: Some(Wrapping {
                    scheme,
                    not_after: u64::try_from(valid_to.0).unwrap_or(0),
                }),
                ..attributes(&key.record, &identity, Origin::Generated)
            },
        };
        let made = core.key_process.call(&command).await?;
        Ok(GetParametersForImportResponse {
            key_id: Some(key.arn.as_str().into()),
            import_token: Some(CiphertextType(made.token)),
            public_key: Some(PlaintextType(Secret::from(made.public))),
            parameters_valid_to: Some(DateType(valid_to)),
        })
    }
}

/// Checks that the requested wrapping suits `key`, and returns its spec and scheme (KMS API,
/// GetParametersForImport). OAEP alone can wrap only one RSA block. An RSA private key is too long
/// for any such block, and a P-521 key is too long for a block of 2,048 bits.
fn wrapping(
    key: &Key,
    input: &GetParametersForImportRequest,
) -> Result<(Spec, WrappingScheme), Refusal> {
    let (algorithm, wrapping) = (input.wrapping_algorithm, input.wrapping_key_spec);
    let spec = key.record.spec;
    let unfit = || {
        let (algorithm, wrapping) = (algorithm.as_str(), wrapping.as_str());
        let text = text::wrapping_unfit(algorithm, wrapping, spec.wire().as_str());
        Refusal::new(KmsException::Validation, text)
    };
    let wrapping_spec = wrapping_spec(wrapping, &key.name.region).ok_or_else(unfit)?;
    let material = Material::of(spec);
    let is_short = spec == KeySpec::EccNistP521 && wrapping == WrappingKeySpec::Rsa2048;
    let (scheme, fits) = match algorithm {
        AlgorithmSpec::RsaesPkcs1V15 => return Err(unfit()),
        AlgorithmSpec::RsaesOaepSha1 => (WrappingScheme::OaepSha1, material.fits_oaep()),
        AlgorithmSpec::RsaesOaepSha256 => (WrappingScheme::OaepSha256, material.fits_oaep()),
        AlgorithmSpec::RsaAesKeyWrapSha1 => (WrappingScheme::AesSha1, material.fits_aes()),
        AlgorithmSpec::RsaAesKeyWrapSha256 => (WrappingScheme::AesSha256, material.fits_aes()),
        AlgorithmSpec::Sm2Pke => (WrappingScheme::Sm2, material.fits_sm2()),
    };
    let is_oaep = matches!(
        scheme,
        WrappingScheme::OaepSha1 | WrappingScheme::OaepSha256
    );
    let is_sm2 = (scheme == WrappingScheme::Sm2, wrapping_spec == Spec::Sm2);
    let agree = is_sm2 == (true, true) || is_sm2 == (false, false);
    if fits && agree && !(is_oaep && is_short) {
        return Ok((wrapping_spec, scheme));
    }
    Err(unfit())
}

/// Converts a wrapping key spec. SM2 is available only in the China Regions.
fn wrapping_spec(spec: WrappingKeySpec, region: &Region) -> Option<Spec> {
    match spec {
        WrappingKeySpec::Rsa2048 => Some(Spec::Rsa2048),
        WrappingKeySpec::Rsa3072 => Some(Spec::Rsa3072),
        WrappingKeySpec::Rsa4096 => Some(Spec::Rsa4096),
        WrappingKeySpec::Sm2 => KeySpec::Sm2.is_offered_in(region).then_some(Spec::Sm2),
    }
}

/// The kinds of key material that differ in their supported wrapping algorithms.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Material {
    Bytes,
    Rsa,
    Curve,
    Sm2,
}

impl Material {
    fn of(spec: KeySpec) -> Self {
        match spec.wire() {
            wire::KeySpec::Rsa2048 | wire::KeySpec::Rsa3072 | wire::KeySpec::Rsa4096 => Self::Rsa,
            wire::KeySpec::EccNistP256
            | wire::KeySpec::EccNistP384
            | wire::KeySpec::EccNistP521
            | wire::KeySpec::EccSecgP256k1
            | wire::KeySpec::EccNistEdwards25519 => Self::Curve,
            wire::KeySpec::Sm2 => Self::Sm2,
            _ => Self::Bytes,
        }
    }

    fn fits_oaep(self) -> bool {
        self != Self::Rsa
    }

    fn fits_aes(self) -> bool {
        matches!(self, Self::Rsa | Self::Curve)
    }

    fn fits_sm2(self) -> bool {
        self != Self::Bytes
    }
}

/// KMS API, ImportKeyMaterial.
pub(super) struct ImportKeyMaterial;

impl Operation for ImportKeyMaterial {
    type Input = ImportKeyMaterialRequest;
    type Output = ImportKeyMaterialResponse;

    fn targets(input: &ImportKeyMaterialRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let model = input.expiration_model;
        keys.maybe("kms:expirationmodel", model.map(|model| model.as_str()));
        // The value is a number of seconds, which both the date and the numeric condition operators
        // can read.
        let valid_to = input.valid_to.map(|date| date.0.seconds().to_string());
        keys.maybe("kms:validto", valid_to);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ImportKeyMaterialResponse, Failure> {
        let (core, key, input) = (request.core(), request.key()?, request.input());
        key.require_state(CHANGEABLE)?;
        require_imported(key)?;
        require_fitting(key, input)?;
        let description = input.key_material_description.as_ref();
        let description = description.map(|text| text.as_str().to_owned());
        let expires = expiry(input, core.later_time())?;
        material::import_turn(core, key.record.spec).await?;
        let _making = core.making_token();
        let unwrapped = unwrap(core, key, input).await?;
        request.call().note_material(key, &unwrapped.material_id);
        let incoming = Incoming {
            id: unwrapped.material_id,
            token: unwrapped.token,
            import_type: input.import_type,
            expected: (input.key_material_id.as_ref()).map(|id| id.as_str().to_owned()),
            expires,
            description,
        };
        let changes = imports::import_material(core, key, incoming).await?;
        let answer = ImportKeyMaterialResponse {
            key_id: Some(key.arn.as_str().into()),
            key_material_id: shown_id(key, &unwrapped.material_id).map(Into::into),
        };
        request.call().note_response(recorded::output(&answer));
        request.commit(changes).await?;
        Ok(answer)
    }
}

/// Refuses request members that are invalid for the key, or that contradict each other.
fn require_fitting(key: &Key, input: &ImportKeyMaterialRequest) -> Result<(), Refusal> {
    let invalid = |text: String| Err(Refusal::new(KmsException::Validation, text));
    if let Some(member) = symmetric_member(input).filter(|_| !is_symmetric(key)) {
        let spec = key.record.spec.wire();
        return invalid(text::import_parameter_unfit(member, spec.as_str()));
    }
    if input.import_type != Some(ImportType::NewKeyMaterial) {
        return Ok(());
    }
    if input.key_material_id.is_some() {
        return invalid(text::KEY_MATERIAL_ID_OF_NEW.to_owned());
    }
    if key.is_replica() {
        // KMS API, ImportKeyMaterial: new material must be imported into the primary key first.
        let text = text::replica_not_valid(&key.arn, "ImportKeyMaterial");
        return Err(Refusal::new(KmsException::UnsupportedOperation, text));
    }
    Ok(())
}

/// Returns the name of the first member in the request that only symmetric keys accept.
fn symmetric_member(input: &ImportKeyMaterialRequest) -> Option<&'static str> {
    if input.import_type.is_some() {
        return Some("importType");
    }
    if input.key_material_id.is_some() {
        return Some("keyMaterialId");
    }
    (input.key_material_description.as_ref()).map(|_| "keyMaterialDescription")
}

/// Validates and returns the expiry time of the material, or `None` if it does not expire.
fn expiry(input: &ImportKeyMaterialRequest, now: UnixMillis) -> Result<Option<Millis>, Refusal> {
    let invalid = |text: &str| Err(Refusal::new(KmsException::Validation, text));
    let model = input.expiration_model;
    let expires = model != Some(ExpirationModelType::KeyMaterialDoesNotExpire);
    let valid_to = match (expires, input.valid_to) {
        (true, None) => return invalid(text::VALID_TO_REQUIRED),
        (false, Some(_)) => return invalid(text::VALID_TO_FORBIDDEN),
        (false, None) => return Ok(None),
        // Recorded from live AWS: the time is truncated to whole seconds.
        (true, Some(DateType(time))) => UnixMillis(time.seconds().saturating_mul(1000)),
    };
    if valid_to <= now {
        return invalid(text::VALID_TO_PAST);
    }
    if valid_to > now.plus(DAY * VALID_DAYS_MAX) {
        return invalid(text::VALID_TO_TOO_LATE);
    }
    Ok(Some(valid_to.into()))
}

async fn unwrap(
    core: &Core,
    key: &Key,
    input: &ImportKeyMaterialRequest,
) -> Result<NewKey, Failure> {
    let identity = key.name.identity();
    let command = ImportKey {
        wrapping: &input.import_token.0,
        wrapped: &input.encrypted_key_material.0,
        attributes: attributes(&key.record, &identity, Origin::Imported),
    };
    let unwrapped = core.key_process.call(&command).await;
    unwrapped.map_err(unwrap_failure)
}

/// Converts an error of the key process's ImportKey. For other commands, a refused key token means
/// that the server read an outdated key record, and the call is retried. Here the token is the
/// client's import token, so a retry cannot help.
fn unwrap_failure(error: CallError) -> Failure {
    let CallError::Refused(code) = error else {
        return error.into();
    };
    match code {
        Code::TokenRefused
        | Code::NotOwner
        | Code::Malformed
        | Code::KeyStateRefused
        | Code::UsageRefused => refuse(KmsException::InvalidImportToken),
        Code::WrappingKeyExpired => refuse(KmsException::ExpiredImportToken),
        Code::MaterialRefused => refuse(KmsException::InvalidCiphertext),
        _ => error.into(),
    }
}

/// KMS API, DeleteImportedKeyMaterial. As recorded from live AWS, it succeeds if the material is
/// already gone.
pub(super) struct DeleteImportedKeyMaterial;

impl Operation for DeleteImportedKeyMaterial {
    type Input = DeleteImportedKeyMaterialRequest;
    type Output = DeleteImportedKeyMaterialResponse;

    fn targets(input: &DeleteImportedKeyMaterialRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<DeleteImportedKeyMaterialResponse, Failure> {
        let (core, key) = (request.core(), request.key()?);
        require_imported(key)?;
        let id = material_to_delete(key, request.input())?;
        if let Some(id) = &id {
            request.call().note_material(key, id);
            require_copy_elsewhere(key, id)?;
            let _making = core.making_token();
            if let Some(changes) = imports::delete(core, key, id).await? {
                request.commit(changes).await?;
            }
        }
        Ok(DeleteImportedKeyMaterialResponse {
            key_id: Some(key.arn.as_str().into()),
            key_material_id: id.and_then(|id| shown_id(key, &id)).map(Into::into),
        })
    }
}

/// Refuses to delete material that cannot be imported again, because the whole key would stop
/// working. Such material is either a version that this server generated for a key imported from
/// Vault, or the placeholder that the import from Vault created for a missing version.
fn require_copy_elsewhere(key: &Key, id: &MaterialId) -> Result<(), Failure> {
    let Some(material) = key.material(id).filter(|material| !material.is_pending()) else {
        return Ok(());
    };
    let header = material.token.as_deref().map(TokenHeader::read);
    let is_generated =
        matches!(header, Some(Ok(header)) if header.attributes.origin == Origin::Generated);
    let is_stand_in = material.description.as_deref().is_some_and(|description| {
        description.starts_with(transit::MATERIAL_DESCRIPTION)
            && description.ends_with(" is missing")
    });
    match is_generated || is_stand_in {
        true => Err(refuse_with(
            KmsException::UnsupportedOperation,
            "This key material exists nowhere else, so it could not be imported again. Disable the \
             key, or schedule its deletion.",
        )),
        false => Ok(()),
    }
}

/// Returns the material that the request names, by default the current material. Returns `None` if
/// the request names none and the key never had material.
fn material_to_delete(
    key: &Key,
    input: &DeleteImportedKeyMaterialRequest,
) -> Result<Option<MaterialId>, Failure> {
    let Some(named) = &input.key_material_id else {
        return Ok(key.current_material().map(|current| current.id));
    };
    let mut materials = key.record.materials.iter();
    let found = materials.find(|one| hex::encode(&one.id) == named.as_str());
    let unknown = || {
        let text = text::key_material_never_imported(named.as_str(), &key.arn);
        refuse_with(KmsException::Validation, text)
    };
    Ok(Some(found.ok_or_else(unknown)?.id))
}

/// Refuses keys whose material is not imported.
fn require_imported(key: &Key) -> Result<(), Failure> {
    match key.record.origin {
        KeyOrigin::External => Ok(()),
        origin @ (KeyOrigin::AwsKms | KeyOrigin::CloudHsm | KeyOrigin::ExternalKeyStore) => {
            Err(refuse_with(
                KmsException::UnsupportedOperation,
                text::origin_not_valid(&key.arn, origin.wire().as_str()),
            ))
        }
    }
}

fn is_symmetric(key: &Key) -> bool {
    key.record.spec == KeySpec::SymmetricDefault
}

/// Returns the material ID for a response. As recorded from live AWS, responses have it only for
/// symmetric keys.
fn shown_id(key: &Key, id: &MaterialId) -> Option<String> {
    is_symmetric(key).then(|| hex::encode(id))
}
