//! S3's error codes, their HTTP statuses and their XML form (S3 API Reference, "Error responses").

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use super::DECLARATION;
use crate::xml::escape;

macro_rules! codes {
    ($($name:ident $(= $text:literal)? $status:literal $message:literal;)*) => {
        /// An S3 error code.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[allow(missing_docs, reason = "the names are S3's, and each has its default message below")]
        pub enum Code { $($name),* }

        impl Code {
            /// Returns the code as it appears in responses.
            pub fn name(self) -> &'static str {
                match self { $(Self::$name => codes!(@name $name $($text)?)),* }
            }

            /// Returns the HTTP status.
            pub fn status(self) -> u16 {
                match self { $(Self::$name => $status),* }
            }

            /// Returns the default message.
            pub fn message(self) -> &'static str {
                match self { $(Self::$name => $message),* }
            }
        }
    };
    (@name $name:ident) => { stringify!($name) };
    (@name $name:ident $text:literal) => { $text };
}

codes! {
    AccessControlListNotSupported 400 "The bucket does not allow ACLs";
    AccessDenied 403 "Access Denied";
    AccessForbidden 403 "CORSResponse: This CORS request is not allowed. No CORS rule of the bucket matches its origin, method and headers.";
    AuthorizationHeaderMalformed 400 "The authorization header that you provided is not valid.";
    AuthorizationQueryParametersError 400 "The authorization query parameters that you provided are not valid.";
    BadDigest 400 "The Content-MD5 you specified did not match what we received.";
    BadRequest 400 "A CORS preflight needs the headers Origin and Access-Control-Request-Method.";
    BucketAlreadyExists 409 "The requested bucket name is not available. The bucket namespace is shared by all users of the system. Please select a different name and try again.";
    BucketAlreadyOwnedByYou 409 "Your previous request to create the named bucket succeeded and you already own it.";
    BucketNotEmpty 409 "The bucket you tried to delete is not empty";
    ConditionalRequestConflict 409 "The conditional request cannot succeed due to a conflicting operation against this resource.";
    EntityTooLarge 400 "Your proposed upload exceeds the maximum allowed size";
    EntityTooSmall 400 "Your proposed upload is smaller than the minimum allowed size";
    ExpiredToken 400 "The provided token has expired.";
    IllegalLocationConstraintException 400 "The specified location-constraint is not valid";
    IllegalVersioningConfigurationException 400 "The versioning configuration specified in the request is not valid. Set Status to Enabled or Suspended.";
    IncompleteBody 400 "You did not provide the number of bytes specified by the Content-Length HTTP header";
    InternalError 500 "We encountered an internal error. Please try again.";
    InvalidAccessKeyId 403 "The AWS Access Key Id you provided does not exist in our records.";
    InvalidArgument 400 "Invalid Argument";
    InvalidBucketAclWithObjectOwnership 400 "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting";
    InvalidBucketName 400 "The specified bucket is not valid.";
    InvalidBucketOwnerAwsAccountId = "InvalidBucketOwnerAWSAccountID" 400 "The value of the expected bucket owner parameter must be an AWS account ID.";
    InvalidDigest 400 "The Content-MD5 you specified was invalid.";
    InvalidEncryptionAlgorithmError 400 "The encryption request you specified is not valid. The valid value is AES256.";
    InvalidLocationConstraint 400 "The specified location-constraint is not valid";
    InvalidPart 400 "One or more of the specified parts could not be found.  The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.";
    InvalidPartNumber 416 "The requested partnumber is not satisfiable";
    InvalidPartOrder 400 "The list of parts was not in ascending order. Parts must be ordered by part number.";
    InvalidPolicyDocument 400 "The content of the form does not meet the conditions specified in the policy document.";
    InvalidRange 416 "The requested range is not satisfiable";
    InvalidRedirectLocation 400 "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.";
    InvalidRequest 400 "Invalid Request";
    InvalidStorageClass 400 "The storage class you specified is not valid";
    InvalidTag 400 "The tag provided was not a valid tag.";
    InvalidToken 400 "The provided token is malformed or otherwise invalid.";
    InvalidUri = "InvalidURI" 400 "Couldn't parse the specified URI.";
    KeyTooLongError 400 "Your key is too long";
    MalformedPolicy 400 "Policies must be valid JSON and the first byte must be '{'";
    MalformedPostRequest = "MalformedPOSTRequest" 400 "The body of your POST request is not well-formed multipart/form-data.";
    MalformedXml = "MalformedXML" 400 "The XML you provided was not well-formed or did not validate against our published schema";
    MaxMessageLengthExceeded 400 "Your request was too big.";
    MaxPostPreDataLengthExceededError 400 "Your POST request fields preceding the upload file were too large.";
    MetadataTooLarge 400 "Your metadata headers exceed the maximum allowed metadata size";
    MethodNotAllowed 405 "The specified method is not allowed against this resource.";
    MissingContentLength 411 "You must provide the Content-Length HTTP header.";
    MissingRequestBodyError 400 "Request Body is empty";
    MissingSecurityHeader 400 "Your request was missing a required header";
    NoSuchBucket 404 "The specified bucket does not exist";
    NoSuchBucketPolicy 404 "The bucket policy does not exist";
    NoSuchCorsConfiguration = "NoSuchCORSConfiguration" 404 "The CORS configuration does not exist";
    NoSuchKey 404 "The specified key does not exist.";
    NoSuchLifecycleConfiguration 404 "The lifecycle configuration does not exist";
    NoSuchPublicAccessBlockConfiguration 404 "The public access block configuration was not found";
    NoSuchResource 404 "The specified resource doesn't exist.";
    NoSuchTagSet 404 "The TagSet does not exist";
    NoSuchUpload 404 "The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.";
    NoSuchVersion 404 "The specified version does not exist.";
    NoSuchWebsiteConfiguration 404 "The specified bucket does not have a website configuration";
    NotImplemented 501 "A header you provided implies functionality that is not implemented";
    ObjectLockConfigurationNotFoundError 404 "Object Lock configuration does not exist for this bucket";
    OwnershipControlsNotFoundError 404 "The bucket ownership controls were not found";
    PreconditionFailed 412 "At least one of the pre-conditions you specified did not hold";
    ReplicationConfigurationNotFoundError 404 "The replication configuration was not found";
    RequestIsNotMultiPartContent 412 "Bucket POST must be of the enclosure-type multipart/form-data.";
    RequestTimeTooSkewed 403 "The difference between the request time and the current time is too large.";
    RequestTimeout 400 "Your socket connection to the server was not read from or written to within the timeout period.";
    ServiceUnavailable 503 "Service is unable to handle request.";
    SignatureDoesNotMatch 403 "The request signature we calculated does not match the signature you provided. Check your key and signing method.";
    SlowDown 503 "Please reduce your request rate.";
    TooManyBuckets 400 "You have attempted to create more buckets than allowed";
    TooManyTags 400 "The number of tags exceeds the limit of 50 tags.";
    XAmzContentSha256Mismatch = "XAmzContentSHA256Mismatch" 400 "The provided 'x-amz-content-sha256' header does not match what was computed.";
    // A KMS error. The name of the exception is appended to the code.
    Kms = "KMS." 400 "";
}

/// An S3 error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Error {
    /// The error code.
    pub code: Code,
    /// For [`Code::Kms`]: the name of the KMS exception.
    pub exception: Option<String>,
    /// The message.
    pub message: String,
    /// Additional XML elements, such as `BucketName`, in order.
    pub details: Vec<(String, String)>,
    /// The bucket's Region, for the header `x-amz-bucket-region`.
    pub region: Option<Box<str>>,
}

impl Error {
    /// Creates an error with a custom message.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self {
            code,
            exception: None,
            message: message.into(),
            details: Vec::new(),
            region: None,
        }
    }

    /// Creates an InvalidArgument error for the header, parameter or field `name`.
    pub fn invalid_argument(message: impl Into<String>, name: &str, value: &str) -> Self {
        Self::new(Code::InvalidArgument, message)
            .with("ArgumentName", name)
            .with("ArgumentValue", value)
    }

    /// Sets the bucket's Region, from which SDKs learn where to send their requests.
    #[must_use]
    pub fn in_region(mut self, region: &str) -> Self {
        self.region = Some(region.into());
        self
    }

    /// Converts a KMS exception as S3 does.
    pub fn from_kms(exception: &str, message: impl Into<String>) -> Self {
        match exception {
            "AccessDeniedException" => Self::new(Code::AccessDenied, message),
            // SDKs retry these two, but no error with status 400.
            "KMSInternalException" => Self::new(Code::InternalError, message),
            "ServiceUnavailableException" => Self::new(Code::ServiceUnavailable, message),
            _ => Self {
                exception: Some(exception.to_owned()),
                ..Self::new(Code::Kms, message)
            },
        }
    }

    /// Creates the retryable error for a KMS alias that changed its target during the request.
    pub fn alias_changed() -> Self {
        Self::new(
            Code::SlowDown,
            "The KMS alias changed during the request. Try again.",
        )
    }

    /// Adds an XML element to the error.
    #[must_use]
    pub fn with(mut self, element: &str, text: impl Into<String>) -> Self {
        self.details.push((element.to_owned(), text.into()));
        self
    }

    /// Returns the full error code, such as `KMS.DisabledException`.
    pub fn name(&self) -> String {
        format!(
            "{}{}",
            self.code.name(),
            self.exception.as_deref().unwrap_or_default()
        )
    }

    /// Returns the XML body. Unlike results, it has no namespace.
    pub fn body(&self, resource: &str, request_id: &str, host_id: &str) -> String {
        let (fields, ids) = (self.fields(), ids(request_id, host_id));
        let resource = escape(resource);
        format!("{DECLARATION}<Error>{fields}<Resource>{resource}</Resource>{ids}</Error>")
    }

    /// Returns the XML body for S3 Control, whose clients expect a wrapper around the error.
    pub fn control_body(&self, request_id: &str, host_id: &str) -> String {
        let (fields, ids) = (self.fields(), ids(request_id, host_id));
        format!("{DECLARATION}<ErrorResponse><Error>{fields}</Error>{ids}</ErrorResponse>")
    }

    fn fields(&self) -> String {
        let (code, message) = (escape(&self.name()), escape(&self.message));
        let mut out = format!("<Code>{code}</Code><Message>{message}</Message>");
        for (name, text) in &self.details {
            // Writing to a string cannot fail.
            let _ = write!(out, "<{name}>{}</{name}>", escape(text));
        }
        out
    }
}

impl From<Code> for Error {
    fn from(code: Code) -> Self {
        Self::new(code, code.message())
    }
}

fn ids(request_id: &str, host_id: &str) -> String {
    let (request_id, host_id) = (escape(request_id), escape(host_id));
    format!("<RequestId>{request_id}</RequestId><HostId>{host_id}</HostId>")
}

#[cfg(test)]
mod tests {
    use super::{Code, Error};

    #[test]
    fn errors_are_serialized_as_xml() {
        let error = Error::from(Code::NoSuchKey).with("Key", "a<b");
        let body = error.body("/orders/a<b", "1", "2");
        assert!(body.contains("<Code>NoSuchKey</Code>"), "{body}");
        assert!(
            body.contains("<Key>a&lt;b</Key><Resource>/orders/a&lt;b</Resource>"),
            "{body}"
        );
        let error = Error::from_kms("DisabledException", "x is disabled.");
        assert_eq!(
            (error.name(), error.code.status()),
            ("KMS.DisabledException".to_owned(), 400)
        );
        assert_eq!(
            Error::from_kms("AccessDeniedException", "no").name(),
            "AccessDenied"
        );
    }
}
