//! Calls KMS on behalf of a request's caller, over the service's socket.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{HeaderName, HeaderValue, Request, Uri};
use http_body_util::Full;
use serde::{Deserialize, Serialize};
use strongroom_aws::s3::Error;

use super::{Service, unavailable, wrapping_key};
use crate::object::WrappingKey;

const TARGET: HeaderName = HeaderName::from_static("x-amz-target");

/// A data key from KMS.
pub(crate) struct DataKey {
    /// The ARN of the KMS key.
    pub(crate) key: String,
    pub(crate) plaintext: WrappingKey,
    pub(crate) ciphertext: Vec<u8>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct GenerateDataKey<'k> {
    key_id: &'k str,
    key_spec: &'static str,
    encryption_context: &'k BTreeMap<String, String>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Decrypt<'k> {
    key_id: &'k str,
    ciphertext_blob: String,
    encryption_context: &'k BTreeMap<String, String>,
}

/// The response of GenerateDataKey or Decrypt. The latter has no ciphertext.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct KeyResponse {
    key_id: String,
    plaintext: String,
    #[serde(default)]
    ciphertext_blob: String,
}

/// The error response of KMS.
#[derive(Deserialize)]
struct Exception {
    #[serde(rename = "__type")]
    name: String,
    #[serde(alias = "Message", default)]
    message: String,
}

impl Service {
    /// Calls GenerateDataKey on behalf of the caller that `session` identifies.
    pub(crate) async fn generate_data_key(
        &self,
        session: &str,
        key: &str,
        context: &BTreeMap<String, String>,
    ) -> Result<DataKey, Error> {
        let input = GenerateDataKey {
            key_id: key,
            key_spec: "AES_256",
            encryption_context: context,
        };
        self.kms(session, "GenerateDataKey", &input).await
    }

    /// Calls Decrypt on behalf of the caller that `session` identifies.
    pub(crate) async fn decrypt(
        &self,
        session: &str,
        key: &str,
        ciphertext: &[u8],
        context: &BTreeMap<String, String>,
    ) -> Result<WrappingKey, Error> {
        let input = Decrypt {
            key_id: key,
            ciphertext_blob: STANDARD.encode(ciphertext),
            encryption_context: context,
        };
        let decrypted = self.kms(session, "Decrypt", &input).await?;
        Ok(decrypted.plaintext)
    }

    async fn kms(
        &self,
        session: &str,
        operation: &str,
        input: &impl Serialize,
    ) -> Result<DataKey, Error> {
        let body = serde_json::to_vec(input).map_err(|error| unavailable(&error))?;
        let mut request = Request::new(Full::new(Bytes::from(body)));
        *request.uri_mut() = Uri::from_static("/");
        let authorization = HeaderValue::from_str(&format!("Strongroom-Forward {session}"));
        let target = HeaderValue::from_str(&format!("TrentService.{operation}"));
        let headers = request.headers_mut();
        headers.insert(AUTHORIZATION, authorization.map_err(|it| unavailable(&it))?);
        headers.insert(TARGET, target.map_err(|error| unavailable(&error))?);
        let response = self.send(request).await?;
        if !response.status().is_success() {
            let exception: Exception = serde_json::from_slice(response.body())
                .map_err(|_| unavailable(&response.status()))?;
            let name = exception.name.rsplit('#').next().unwrap_or_default();
            return Err(Error::from_kms(name, exception.message));
        }
        let output: KeyResponse =
            serde_json::from_slice(response.body()).map_err(|error| unavailable(&error))?;
        let ciphertext = STANDARD.decode(&output.ciphertext_blob);
        Ok(DataKey {
            key: output.key_id,
            plaintext: wrapping_key(output.plaintext)?,
            ciphertext: ciphertext.map_err(|error| unavailable(&error))?,
        })
    }
}
