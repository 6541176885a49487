//! Request bodies. Unknown members are rejected, except in `requestMetadata`, which AWS may extend
//! (XKS specification, Appendix B).

use strongroom_base::Secret;

use crate::ciphertext::{self, Ciphertext};
use crate::error::Invalid;
use crate::members::{Members, Output, write_object};
use crate::names::Operation;

/// The maximum length of a plaintext or ciphertext. The specification requires 4,300 bytes.
pub const DATA_BYTES_MAX: usize = 16 << 10;
/// The maximum length of the additional authenticated data. The specification requires 8,192 bytes.
pub const AAD_BYTES_MAX: usize = 16 << 10;
/// The maximum length of a metadata field. The specification requires ARNs of 2,048 characters.
const FIELD_BYTES_MAX: usize = 2048;

const METADATA: &str = "requestMetadata";
const PRINCIPAL: &str = "awsPrincipalArn";
const VPC: &str = "awsSourceVpc";
const VPC_ENDPOINT: &str = "awsSourceVpce";
const KEY: &str = "kmsKeyArn";
const OPERATION: &str = "kmsOperation";
const REQUEST_ID: &str = "kmsRequestId";
const VIA_SERVICE: &str = "kmsViaService";
const PLAINTEXT: &str = "plaintext";
const AAD: &str = "additionalAuthenticatedData";
const ALGORITHM: &str = "encryptionAlgorithm";
const INTEGRITY: &str = "ciphertextDataIntegrityValueAlgorithm";
const AES_GCM: &str = "AES_GCM";
const SHA_256: &str = "SHA_256";

/// A request body. It has no `Debug`, because it can hold a plaintext.
pub struct Request {
    /// The KMS call that caused the request.
    pub metadata: RequestMetadata,
    /// The operation with its parameters.
    pub action: Action,
}

/// The description of the KMS call that caused a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestMetadata {
    /// The caller's ARN, a service principal or `AWS Internal`. Optional only in health checks.
    pub aws_principal_arn: Option<String>,
    /// The VPC from which the caller called.
    pub aws_source_vpc: Option<String>,
    /// The VPC endpoint through which the caller called.
    pub aws_source_vpce: Option<String>,
    /// The ARN of the KMS key. Encrypt and Decrypt require it.
    pub kms_key_arn: Option<String>,
    /// The name of the KMS operation. Any name is valid.
    pub kms_operation: String,
    /// The ID of the KMS request, as CloudTrail shows it.
    pub kms_request_id: String,
    /// The AWS service that called KMS on the caller's behalf.
    pub kms_via_service: Option<String>,
}

/// An operation with its parameters. Empty additional data is the same as none.
pub enum Action {
    /// Returns a [`crate::KeyMetadata`].
    GetKeyMetadata,
    /// Returns an [`crate::Encrypted`].
    Encrypt {
        /// The data to encrypt.
        plaintext: Secret<Vec<u8>>,
        /// The additional authenticated data.
        aad: Vec<u8>,
        /// Whether the response must have a ciphertext data integrity value.
        wants_integrity_value: bool,
    },
    /// Returns a [`crate::Decrypted`].
    Decrypt {
        /// The output of Encrypt.
        ciphertext: Ciphertext,
        /// The additional authenticated data.
        aad: Vec<u8>,
    },
    /// Returns a [`crate::HealthStatus`].
    GetHealthStatus,
}

impl Request {
    /// Parses the body of a request for `operation`.
    ///
    /// # Errors
    /// The first reason for which the body is [`Invalid`].
    pub fn decode(operation: Operation, body: &[u8]) -> Result<Self, Invalid> {
        Members::parse(body, |members| {
            Ok(Self {
                metadata: RequestMetadata::read(operation, members.object(METADATA)?)?,
                action: Action::read(operation, members)?,
            })
        })
    }

    /// Returns the request body.
    pub fn encode(&self) -> Secret<Vec<u8>> {
        Secret::new(write_object(|out| {
            out.object(METADATA, |out| self.metadata.write(out));
            self.action.write(out);
        }))
    }
}

impl RequestMetadata {
    /// Parses only the metadata of a request body, so that an invalid request can be attributed.
    ///
    /// # Errors
    /// The first reason for which the metadata is [`Invalid`].
    pub fn decode(operation: Operation, body: &[u8]) -> Result<Self, Invalid> {
        Members::parse(body, |members| {
            Self::read(operation, members.object(METADATA)?)
        })
    }

    fn read(operation: Operation, members: Members<'_>) -> Result<Self, Invalid> {
        let optional = |name| match members.optional_text(name)? {
            Some(text) if text.len() > FIELD_BYTES_MAX => {
                Err(Invalid::TooLong(name, FIELD_BYTES_MAX))
            }
            text => Ok(text.map(str::to_owned)),
        };
        let required = |name| optional(name)?.ok_or(Invalid::Missing(name));
        Ok(Self {
            aws_principal_arn: match operation {
                Operation::GetHealthStatus => optional(PRINCIPAL)?,
                _ => Some(required(PRINCIPAL)?),
            },
            aws_source_vpc: optional(VPC)?,
            aws_source_vpce: optional(VPC_ENDPOINT)?,
            kms_key_arn: match operation {
                Operation::Encrypt | Operation::Decrypt => Some(required(KEY)?),
                _ => optional(KEY)?,
            },
            kms_operation: required(OPERATION)?,
            kms_request_id: required(REQUEST_ID)?,
            kms_via_service: optional(VIA_SERVICE)?,
        })
    }

    /// Returns the fields that are present, with their names on the wire.
    pub fn fields(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let fields = [
            (PRINCIPAL, self.aws_principal_arn.as_deref()),
            (VPC, self.aws_source_vpc.as_deref()),
            (VPC_ENDPOINT, self.aws_source_vpce.as_deref()),
            (KEY, self.kms_key_arn.as_deref()),
            (OPERATION, Some(self.kms_operation.as_str())),
            (REQUEST_ID, Some(self.kms_request_id.as_str())),
            (VIA_SERVICE, self.kms_via_service.as_deref()),
        ];
        let fields = fields.into_iter();
        fields.filter_map(|(name, value)| Some((name, value?)))
    }

    fn write(&self, out: &mut Output<'_>) {
        for (name, value) in self.fields() {
            out.text(name, value);
        }
    }
}

impl Action {
    /// Returns the operation.
    pub fn operation(&self) -> Operation {
        match self {
            Self::GetKeyMetadata => Operation::GetKeyMetadata,
            Self::Encrypt { .. } => Operation::Encrypt,
            Self::Decrypt { .. } => Operation::Decrypt,
            Self::GetHealthStatus => Operation::GetHealthStatus,
        }
    }

    fn read(operation: Operation, members: Members<'_>) -> Result<Self, Invalid> {
        let without_parameters = |action| members.allow_only(&[METADATA]).map(|()| action);
        match operation {
            Operation::GetKeyMetadata => without_parameters(Self::GetKeyMetadata),
            Operation::Encrypt => Self::read_encrypt(members),
            Operation::Decrypt => Self::read_decrypt(members),
            Operation::GetHealthStatus => without_parameters(Self::GetHealthStatus),
        }
    }

    fn read_encrypt(members: Members<'_>) -> Result<Self, Invalid> {
        members.allow_only(&[METADATA, PLAINTEXT, AAD, ALGORITHM, INTEGRITY])?;
        check_algorithm(members)?;
        let plaintext = Secret::new(members.bytes(PLAINTEXT)?);
        check_length(PLAINTEXT, plaintext.expose(), DATA_BYTES_MAX)?;
        let wants_integrity_value = match members.optional_text(INTEGRITY)? {
            None => false,
            Some(SHA_256) => true,
            Some(_) => return Err(Invalid::Malformed(INTEGRITY, SHA_256)),
        };
        Ok(Self::Encrypt {
            plaintext,
            aad: read_aad(members)?,
            wants_integrity_value,
        })
    }

    fn read_decrypt(members: Members<'_>) -> Result<Self, Invalid> {
        members.allow_only(&[
            METADATA,
            AAD,
            ALGORITHM,
            ciphertext::DATA,
            ciphertext::METADATA,
            ciphertext::IV,
            ciphertext::TAG,
        ])?;
        check_algorithm(members)?;
        let ciphertext = Ciphertext::read(members)?;
        check_length(ciphertext::DATA, &ciphertext.data, DATA_BYTES_MAX)?;
        Ok(Self::Decrypt {
            ciphertext,
            aad: read_aad(members)?,
        })
    }

    fn write(&self, out: &mut Output<'_>) {
        let aad = match self {
            Self::GetKeyMetadata | Self::GetHealthStatus => return,
            Self::Encrypt {
                plaintext,
                aad,
                wants_integrity_value,
            } => {
                out.bytes(PLAINTEXT, plaintext.expose());
                if *wants_integrity_value {
                    out.text(INTEGRITY, SHA_256);
                }
                aad
            }
            Self::Decrypt { ciphertext, aad } => {
                ciphertext.write(out);
                aad
            }
        };
        out.optional_bytes(AAD, aad);
        out.text(ALGORITHM, AES_GCM);
    }
}

fn check_algorithm(members: Members<'_>) -> Result<(), Invalid> {
    match members.text(ALGORITHM)? {
        AES_GCM => Ok(()),
        _ => Err(Invalid::Malformed(ALGORITHM, AES_GCM)),
    }
}

fn read_aad(members: Members<'_>) -> Result<Vec<u8>, Invalid> {
    let aad = members.optional_bytes(AAD)?.unwrap_or_default();
    check_length(AAD, &aad, AAD_BYTES_MAX)?;
    Ok(aad)
}

fn check_length(name: &'static str, value: &[u8], limit: usize) -> Result<(), Invalid> {
    match value.len() > limit {
        true => Err(Invalid::TooLong(name, limit)),
        false => Ok(()),
    }
}
