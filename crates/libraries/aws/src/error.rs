//! The exceptions of the KMS, IAM, STS, CloudHSM, CloudTrail, CloudWatch and S3 APIs, their HTTP status, and how they are written. A refusal
//! never says more than its text.

use crate::json::Writer;
use crate::{s3, text};

/// Where the name of an exception comes from, which decides how its message member is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Origin {
    /// The model of the API: `message`.
    Modelled,
    /// AWS's common errors, and the models of CloudHSM and Secrets Manager: `Message`.
    Common,
}

macro_rules! exceptions {
    (
        $(#[$documentation:meta])* $enum:ident;
        $($origin:ident $status:literal { $($variant:ident = $name:literal),+ $(,)? })+
    ) => {
        $(#[$documentation])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $enum {
            $($(#[doc = concat!("`", $name, "`")] $variant,)+)+
        }

        impl $enum {
            /// Every exception.
            pub const ALL: &'static [Self] = &[$($(Self::$variant),+),+];

            /// The exception with this name on the wire.
            pub fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|exception| exception.name() == name)
            }

            /// The `__type` of JSON, the `Code` of Query.
            pub fn name(self) -> &'static str {
                match self {
                    $($(Self::$variant => $name,)+)+
                }
            }

            /// The HTTP status.
            pub fn status(self) -> u16 {
                match self {
                    $($(Self::$variant => $status,)+)+
                }
            }

            /// Where the name comes from.
            pub fn origin(self) -> $crate::error::Origin {
                match self {
                    $($(Self::$variant => $crate::error::Origin::$origin,)+)+
                }
            }
        }
    };
}

exceptions! {
    /// An exception that a KMS operation may answer with.
    KmsException;
    Modelled 400 {
        AlreadyExists = "AlreadyExistsException",
        CloudHsmClusterInUse = "CloudHsmClusterInUseException",
        CloudHsmClusterInvalidConfiguration = "CloudHsmClusterInvalidConfigurationException",
        CloudHsmClusterNotActive = "CloudHsmClusterNotActiveException",
        CloudHsmClusterNotFound = "CloudHsmClusterNotFoundException",
        CloudHsmClusterNotRelated = "CloudHsmClusterNotRelatedException",
        Conflict = "ConflictException",
        CustomKeyStoreHasCmks = "CustomKeyStoreHasCMKsException",
        CustomKeyStoreInvalidState = "CustomKeyStoreInvalidStateException",
        CustomKeyStoreNameInUse = "CustomKeyStoreNameInUseException",
        CustomKeyStoreNotFound = "CustomKeyStoreNotFoundException",
        Disabled = "DisabledException",
        DryRunOperation = "DryRunOperationException",
        ExpiredImportToken = "ExpiredImportTokenException",
        IncorrectKey = "IncorrectKeyException",
        IncorrectKeyMaterial = "IncorrectKeyMaterialException",
        IncorrectTrustAnchor = "IncorrectTrustAnchorException",
        InvalidAliasName = "InvalidAliasNameException",
        InvalidArn = "InvalidArnException",
        InvalidCiphertext = "InvalidCiphertextException",
        InvalidGrantId = "InvalidGrantIdException",
        InvalidGrantToken = "InvalidGrantTokenException",
        InvalidImportToken = "InvalidImportTokenException",
        InvalidKeyUsage = "InvalidKeyUsageException",
        InvalidMarker = "InvalidMarkerException",
        KmsInvalidMac = "KMSInvalidMacException",
        KmsInvalidSignature = "KMSInvalidSignatureException",
        KmsInvalidState = "KMSInvalidStateException",
        LimitExceeded = "LimitExceededException",
        MalformedPolicyDocument = "MalformedPolicyDocumentException",
        NotFound = "NotFoundException",
        Tag = "TagException",
        UnsupportedOperation = "UnsupportedOperationException",
        XksKeyAlreadyInUse = "XksKeyAlreadyInUseException",
        XksKeyInvalidConfiguration = "XksKeyInvalidConfigurationException",
        XksKeyNotFound = "XksKeyNotFoundException",
        XksProxyIncorrectAuthenticationCredential = "XksProxyIncorrectAuthenticationCredentialException",
        XksProxyInvalidConfiguration = "XksProxyInvalidConfigurationException",
        XksProxyInvalidResponse = "XksProxyInvalidResponseException",
        XksProxyUriEndpointInUse = "XksProxyUriEndpointInUseException",
        XksProxyUriInUse = "XksProxyUriInUseException",
        XksProxyUriUnreachable = "XksProxyUriUnreachableException",
        XksProxyVpcEndpointServiceInUse = "XksProxyVpcEndpointServiceInUseException",
        XksProxyVpcEndpointServiceInvalidConfiguration = "XksProxyVpcEndpointServiceInvalidConfigurationException",
        XksProxyVpcEndpointServiceNotFound = "XksProxyVpcEndpointServiceNotFoundException",
    }
    Modelled 500 {
        DependencyTimeout = "DependencyTimeoutException",
        KeyUnavailable = "KeyUnavailableException",
        KmsInternal = "KMSInternalException",
    }
    Common 400 {
        AccessDenied = "AccessDeniedException",
        NotAuthorized = "NotAuthorizedException",
        Serialization = "SerializationException",
        Throttling = "ThrottlingException",
        UnknownOperation = "UnknownOperationException",
        Validation = "ValidationException",
    }
    Common 409 {
        DuplicateRequest = "DuplicateRequestException",
    }
}

exceptions! {
    /// An exception that an operation of IAM, STS or CloudWatch may answer with.
    QueryException;
    Modelled 400 {
        DuplicateSshPublicKey = "DuplicateSSHPublicKey",
        ExpiredToken = "ExpiredTokenException",
        IdpCommunicationError = "IDPCommunicationError",
        InvalidAuthorizationMessage = "InvalidAuthorizationMessageException",
        InvalidCertificate = "InvalidCertificate",
        InvalidContextAssertion = "InvalidContextAssertion",
        InvalidIdentityToken = "InvalidIdentityToken",
        InvalidInput = "InvalidInput",
        InvalidNextToken = "InvalidNextToken",
        InvalidParameterCombination = "InvalidParameterCombination",
        InvalidParameterValue = "InvalidParameterValue",
        InvalidPublicKey = "InvalidPublicKey",
        InvalidUserType = "InvalidUserType",
        MalformedCertificate = "MalformedCertificate",
        MalformedPolicyDocument = "MalformedPolicyDocument",
        MissingParameter = "MissingParameter",
        OpenIdIdpCommunicationError = "OpenIdIdpCommunicationError",
        PackedPolicyTooLarge = "PackedPolicyTooLarge",
        PasswordPolicyViolation = "PasswordPolicyViolation",
        PolicyNotAttachable = "PolicyNotAttachable",
        UnmodifiableEntity = "UnmodifiableEntity",
        UnrecognizedPublicKeyEncoding = "UnrecognizedPublicKeyEncoding",
    }
    Modelled 403 {
        IdpRejectedClaim = "IDPRejectedClaim",
        InvalidAuthenticationCode = "InvalidAuthenticationCode",
        RegionDisabled = "RegionDisabledException",
    }
    Modelled 404 {
        NoSuchEntity = "NoSuchEntity",
        NotSupportedService = "NotSupportedService",
        ReportInProgress = "ReportInProgress",
    }
    Modelled 409 {
        ConcurrentModification = "ConcurrentModification",
        DeleteConflict = "DeleteConflict",
        DuplicateCertificate = "DuplicateCertificate",
        EntityAlreadyExists = "EntityAlreadyExists",
        EntityTemporarilyUnmodifiable = "EntityTemporarilyUnmodifiable",
        LimitExceeded = "LimitExceeded",
    }
    Modelled 410 {
        ReportExpired = "ReportExpired",
        ReportNotPresent = "ReportNotPresent",
    }
    Modelled 500 {
        InternalServiceError = "InternalServiceError",
        PolicyEvaluation = "PolicyEvaluation",
        ServiceFailure = "ServiceFailure",
    }
    Modelled 400 {
        DashboardInvalidInput = "InvalidParameterInput",
        InvalidFormat = "InvalidFormat",
        // CloudWatch's, which differs from IAM's in status and shape.
        LimitExceededFault = "LimitExceeded",
    }
    Modelled 404 {
        ResourceNotFound = "ResourceNotFound",
        // Differs from `ResourceNotFound` only in its shape.
        DashboardNotFound = "ResourceNotFound",
        TaggedResourceNotFound = "ResourceNotFoundException",
    }
    Modelled 409 {
        Conflict = "ConflictException",
        ResourceConflict = "ResourceConflict",
    }
    Modelled 429 {
        ConcurrentTagModification = "ConcurrentModificationException",
    }
    Common 400 {
        MalformedInput = "MalformedInput",
        Throttling = "Throttling",
        Validation = "ValidationError",
    }
    Common 403 {
        AccessDenied = "AccessDenied",
    }
    Common 409 {
        DuplicateRequest = "DuplicateRequestException",
    }
    Common 500 {
        InternalFailure = "InternalFailure",
    }
}

exceptions! {
    /// An exception that an operation of CloudTrail may answer with.
    CloudTrailException;
    Modelled 400 {
        ChannelArnInvalid = "ChannelARNInvalidException",
        ChannelNotFound = "ChannelNotFoundException",
        CloudTrailArnInvalid = "CloudTrailARNInvalidException",
        CloudTrailAccessNotEnabled = "CloudTrailAccessNotEnabledException",
        CloudTrailInvalidClientTokenId = "CloudTrailInvalidClientTokenIdException",
        CloudWatchLogsDeliveryUnavailable = "CloudWatchLogsDeliveryUnavailableException",
        Conflict = "ConflictException",
        EventDataStoreArnInvalid = "EventDataStoreARNInvalidException",
        EventDataStoreNotFound = "EventDataStoreNotFoundException",
        InactiveEventDataStore = "InactiveEventDataStoreException",
        InsufficientDependencyServiceAccessPermission = "InsufficientDependencyServiceAccessPermissionException",
        InsufficientEncryptionPolicy = "InsufficientEncryptionPolicyException",
        InsufficientS3BucketPolicy = "InsufficientS3BucketPolicyException",
        InsufficientSnsTopicPolicy = "InsufficientSnsTopicPolicyException",
        InvalidCloudWatchLogsLogGroupArn = "InvalidCloudWatchLogsLogGroupArnException",
        InvalidCloudWatchLogsRoleArn = "InvalidCloudWatchLogsRoleArnException",
        InvalidEventCategory = "InvalidEventCategoryException",
        InvalidEventSelectors = "InvalidEventSelectorsException",
        InvalidHomeRegion = "InvalidHomeRegionException",
        InvalidKmsKeyId = "InvalidKmsKeyIdException",
        InvalidLookupAttributes = "InvalidLookupAttributesException",
        InvalidMaxResults = "InvalidMaxResultsException",
        InvalidNextToken = "InvalidNextTokenException",
        InvalidParameterCombination = "InvalidParameterCombinationException",
        InvalidParameter = "InvalidParameterException",
        InvalidS3BucketName = "InvalidS3BucketNameException",
        InvalidS3Prefix = "InvalidS3PrefixException",
        InvalidSnsTopicName = "InvalidSnsTopicNameException",
        InvalidTagParameter = "InvalidTagParameterException",
        InvalidTimeRange = "InvalidTimeRangeException",
        InvalidToken = "InvalidTokenException",
        InvalidTrailName = "InvalidTrailNameException",
        Kms = "KmsException",
        KmsKeyDisabled = "KmsKeyDisabledException",
        KmsKeyNotFound = "KmsKeyNotFoundException",
        MaximumNumberOfTrailsExceeded = "MaximumNumberOfTrailsExceededException",
        NoManagementAccountSlrExists = "NoManagementAccountSLRExistsException",
        NotOrganizationMasterAccount = "NotOrganizationMasterAccountException",
        OperationNotPermitted = "OperationNotPermittedException",
        OrganizationNotInAllFeaturesMode = "OrganizationNotInAllFeaturesModeException",
        OrganizationsNotInUse = "OrganizationsNotInUseException",
        ResourceNotFound = "ResourceNotFoundException",
        ResourceTypeNotSupported = "ResourceTypeNotSupportedException",
        S3BucketDoesNotExist = "S3BucketDoesNotExistException",
        TagsLimitExceeded = "TagsLimitExceededException",
        Throttling = "ThrottlingException",
        TrailAlreadyExists = "TrailAlreadyExistsException",
        TrailNotFound = "TrailNotFoundException",
        TrailNotProvided = "TrailNotProvidedException",
        UnsupportedOperation = "UnsupportedOperationException",
    }
}

exceptions! {
    /// An exception that an operation of CloudHSM may answer with.
    CloudHsmException;
    Common 400 {
        AccessDenied = "CloudHsmAccessDeniedException",
        InvalidRequest = "CloudHsmInvalidRequestException",
        ResourceLimitExceeded = "CloudHsmResourceLimitExceededException",
        ResourceNotFound = "CloudHsmResourceNotFoundException",
        Service = "CloudHsmServiceException",
        Tag = "CloudHsmTagException",
    }
    Common 500 {
        InternalFailure = "CloudHsmInternalFailureException",
    }
}

exceptions! {
    /// An exception that an operation of Secrets Manager may answer with.
    SecretsException;
    Common 400 {
        DecryptionFailure = "DecryptionFailure",
        EncryptionFailure = "EncryptionFailure",
        InvalidNextToken = "InvalidNextTokenException",
        InvalidParameter = "InvalidParameterException",
        InvalidRequest = "InvalidRequestException",
        LimitExceeded = "LimitExceededException",
        MalformedPolicyDocument = "MalformedPolicyDocumentException",
        PreconditionNotMet = "PreconditionNotMetException",
        PublicPolicy = "PublicPolicyException",
        ResourceExists = "ResourceExistsException",
        ResourceNotFound = "ResourceNotFoundException",
    }
    Modelled 400 {
        Validation = "ValidationException",
    }
}

exceptions! {
    /// An exception that an operation of Private CA or Certificate Manager may answer with.
    CertificateException;
    Modelled 400 {
        CertificateMismatch = "CertificateMismatchException",
        Conflict = "ConflictException",
        InvalidArgs = "InvalidArgsException",
        InvalidArn = "InvalidArnException",
        InvalidNextToken = "InvalidNextTokenException",
        InvalidParameter = "InvalidParameterException",
        InvalidRequest = "InvalidRequestException",
        InvalidState = "InvalidStateException",
        InvalidTag = "InvalidTagException",
        LimitExceeded = "LimitExceededException",
        MalformedCertificate = "MalformedCertificateException",
        MalformedCsr = "MalformedCSRException",
        PermissionAlreadyExists = "PermissionAlreadyExistsException",
        RequestAlreadyProcessed = "RequestAlreadyProcessedException",
        ResourceNotFound = "ResourceNotFoundException",
        ServiceQuotaExceeded = "ServiceQuotaExceededException",
        TooManyTags = "TooManyTagsException",
        Validation = "ValidationException",
    }
}

/// Declares the exceptions of one service, beside its shapes.
macro_rules! service_exceptions {
    (
        $(#[$documentation:meta])* $enum:ident;
        $($origin:ident $status:literal { $($variant:ident = $name:literal),+ $(,)? })+
    ) => {
        $crate::error::exceptions! {
            $(#[$documentation])* $enum;
            $($origin $status { $($variant = $name),+ })+
        }

        impl From<$enum> for $crate::error::Exception {
            fn from(exception: $enum) -> Self {
                Self::Service(match exception {
                    $($($enum::$variant => &$crate::error::ServiceException {
                        name: $name,
                        status: $status,
                        origin: $crate::error::Origin::$origin,
                    },)+)+
                })
            }
        }
    };
}
pub(crate) use {exceptions, service_exceptions};

/// An exception that a service declares with its shapes.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServiceException {
    pub(crate) name: &'static str,
    pub(crate) status: u16,
    pub(crate) origin: Origin,
}

/// An exception of any service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Exception {
    /// Of KMS, or of what all services share.
    Kms(KmsException),
    /// Of IAM, STS or CloudWatch.
    Query(QueryException),
    /// Of CloudTrail.
    CloudTrail(CloudTrailException),
    /// Of CloudHSM.
    CloudHsm(CloudHsmException),
    /// Of Secrets Manager, or of the Resource Groups Tagging API.
    Secrets(SecretsException),
    /// Of Private CA or Certificate Manager.
    Certificate(CertificateException),
    /// Of a service that declares its own.
    Service(&'static ServiceException),
    /// Of S3.
    S3(s3::Code),
}

impl Exception {
    /// The `__type` of JSON, the `Code` of Query.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kms(exception) => exception.name(),
            Self::Query(exception) => exception.name(),
            Self::CloudTrail(exception) => exception.name(),
            Self::CloudHsm(exception) => exception.name(),
            Self::Secrets(exception) => exception.name(),
            Self::Certificate(exception) => exception.name(),
            Self::Service(exception) => exception.name,
            Self::S3(code) => code.name(),
        }
    }

    /// The HTTP status.
    pub fn status(self) -> u16 {
        match self {
            Self::Kms(exception) => exception.status(),
            Self::Query(exception) => exception.status(),
            Self::CloudTrail(exception) => exception.status(),
            Self::CloudHsm(exception) => exception.status(),
            Self::Secrets(exception) => exception.status(),
            Self::Certificate(exception) => exception.status(),
            Self::Service(exception) => exception.status,
            Self::S3(code) => code.status(),
        }
    }

    /// Where the name comes from.
    pub fn origin(self) -> Origin {
        match self {
            Self::Kms(exception) => exception.origin(),
            Self::Query(exception) => exception.origin(),
            Self::CloudTrail(exception) => exception.origin(),
            Self::CloudHsm(exception) => exception.origin(),
            Self::Secrets(exception) => exception.origin(),
            Self::Certificate(exception) => exception.origin(),
            Self::Service(exception) => exception.origin,
            Self::S3(_) => Origin::Modelled,
        }
    }
}

impl From<KmsException> for Exception {
    fn from(exception: KmsException) -> Self {
        Self::Kms(exception)
    }
}

impl From<QueryException> for Exception {
    fn from(exception: QueryException) -> Self {
        Self::Query(exception)
    }
}

impl From<CloudTrailException> for Exception {
    fn from(exception: CloudTrailException) -> Self {
        Self::CloudTrail(exception)
    }
}

impl From<CloudHsmException> for Exception {
    fn from(exception: CloudHsmException) -> Self {
        Self::CloudHsm(exception)
    }
}

impl From<SecretsException> for Exception {
    fn from(exception: SecretsException) -> Self {
        Self::Secrets(exception)
    }
}

impl From<CertificateException> for Exception {
    fn from(exception: CertificateException) -> Self {
        Self::Certificate(exception)
    }
}

impl From<s3::Code> for Exception {
    fn from(code: s3::Code) -> Self {
        Self::S3(code)
    }
}

/// What a client is told when its request is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Why.
    pub exception: Exception,
    /// The text, which names only what the client sent; some exceptions have none.
    pub message: Option<String>,
}

impl Refusal {
    /// A refusal with a text.
    pub fn new(exception: impl Into<Exception>, message: impl Into<String>) -> Self {
        Self {
            exception: exception.into(),
            message: Some(message.into()),
        }
    }

    /// A refusal without text.
    pub fn bare(exception: impl Into<Exception>) -> Self {
        Self {
            exception: exception.into(),
            message: None,
        }
    }

    /// The code and the text of a reply of the Query protocol. Of what all services share, KMS's names
    /// become those of Query; anything else of services that speak JSON is a fault there, and nothing of it is told.
    pub fn query(&self) -> (QueryException, &str) {
        let message = self.message.as_deref().unwrap_or_default();
        match self.exception {
            Exception::Query(exception) => (exception, message),
            Exception::Kms(KmsException::AccessDenied) => (QueryException::AccessDenied, message),
            Exception::Kms(KmsException::DuplicateRequest) => {
                (QueryException::DuplicateRequest, message)
            }
            Exception::Kms(KmsException::Throttling) => {
                (QueryException::Throttling, text::RATE_EXCEEDED)
            }
            Exception::Kms(KmsException::KmsInternal) if !message.is_empty() => {
                (QueryException::InternalFailure, message)
            }
            Exception::Kms(_)
            | Exception::CloudTrail(_)
            | Exception::CloudHsm(_)
            | Exception::Secrets(_)
            | Exception::Certificate(_)
            | Exception::Service(_)
            | Exception::S3(_) => (QueryException::InternalFailure, text::INTERNAL_FAILURE),
        }
    }

    /// The body of the reply of AWS JSON 1.1.
    pub fn body(&self) -> Vec<u8> {
        body(
            self.exception.name(),
            self.exception.origin(),
            self.message.as_deref(),
        )
    }
}

/// The body of an error reply of AWS JSON 1.1; without a text there is no message member.
pub fn body(name: &str, origin: Origin, message: Option<&str>) -> Vec<u8> {
    let member = match origin {
        Origin::Modelled => "message",
        Origin::Common => "Message",
    };
    let mut out = Writer::new();
    out.object(|out| {
        out.name("__type");
        out.string(name);
        if let Some(message) = message {
            out.name(member);
            out.string(message);
        }
    });
    out.into_bytes()
}

#[cfg(test)]
mod tests;
