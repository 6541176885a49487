//! Requests whose signature stands in the URL, made without the code under test.

use strongroom_aws::time::iso8601;
use strongroom_base::{UnixMillis, hex};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::HmacSha256;

use crate::request::Request;
use crate::wall_seconds;

impl Request {
    /// The target with the signature, which is good for a minute by its own account. The parameters that the target has are
    /// encoded already.
    pub fn presigned_target(&self) -> String {
        let seconds = wall_seconds() + self.ahead_seconds;
        let time = iso8601(UnixMillis(seconds * 1000)).replace(['-', ':'], "");
        let (region, service) = (&self.scope.0, &self.scope.1);
        let scope = format!("{}/{region}/{service}/aws4_request", &time[..8]);
        let mut headers = self.headers.clone();
        headers.sort();
        let names: Vec<&str> = headers.iter().map(|(name, _)| name.as_str()).collect();
        let credential = format!("{}/{scope}", self.credentials.access_key_id);
        let target = format!(
            "{}&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={}&X-Amz-Date={time}&X-Amz-Expires=60&X-Amz-SignedHeaders={}",
            self.target,
            credential.replace('/', "%2F"),
            names.join("%3B"),
        );
        let (path, query) = target.split_once('?').expect("a form in the URL");
        let mut parameters: Vec<&str> = query.split('&').collect();
        parameters.sort_unstable();
        let lines: String = headers
            .iter()
            .map(|(name, value)| format!("{name}:{value}\n"))
            .collect();
        let canonical = format!(
            "{}\n{path}\n{}\n{lines}\n{}\n{}",
            self.method,
            parameters.join("&"),
            names.join(";"),
            hex::encode(&sha256(&[&self.body])),
        );
        let hash = hex::encode(&sha256(&[canonical.as_bytes()]));
        let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{hash}");
        let mut key = format!("AWS4{}", self.credentials.secret_access_key).into_bytes();
        for part in scope.split('/').chain([text.as_str()]) {
            key = HmacSha256::new(&key).sign(&[part.as_bytes()]).to_vec();
        }
        format!("{target}&X-Amz-Signature={}", hex::encode(&key))
    }

    /// Head and body, with the signature in the URL.
    pub fn presigned_bytes(&self) -> Vec<u8> {
        self.written(&self.presigned_target(), &self.headers)
    }
}
