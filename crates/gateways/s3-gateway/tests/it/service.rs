//! A minimal mock of the service. A request with `authorization: NAME` is authenticated as NAME,
//! and each test configures the buckets, keys and denials.

#![allow(
    clippy::cast_possible_truncation,
    reason = "test lengths fit every integer type"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use strongroom_aws::s3::admission::{
    Admit, AdmitAll, Admitted, Bucket, BucketRequest, BucketResponse, Caller, ChunkContext,
    Details, Done, DryRun, Encryption, FindRegion, GenerateOwnedKey, KmsKey, Message, OwnedKey,
    ReportOutcome, UnwrapOwnedKey, VerifyChunks, Versioning,
};
use strongroom_aws::s3::{Address, Code, Error};
use strongroom_base::hex;
use strongroom_crypto::digest::sha256;
use tokio::net::UnixListener;

pub(crate) const KEY_ARN: &str = "arn:aws:kms:us-east-1:111122223333:key/1";

/// The state that tests configure and inspect.
#[derive(Default)]
pub(crate) struct State {
    pub(crate) buckets: BTreeMap<String, (Bucket, Rule)>,
    /// Pairs of a caller and a denied action.
    pub(crate) denied: BTreeSet<(String, &'static str)>,
    /// The exception and message with which every KMS call fails.
    pub(crate) kms_error: Option<(&'static str, &'static str)>,
    /// The operation, caller and encryption context of each KMS call.
    pub(crate) kms_calls: Vec<(String, String, BTreeMap<String, String>)>,
    /// The key that admission resolves the alias to, if not the one that KMS uses.
    pub(crate) alias_target: Option<&'static str>,
    /// The admission requests received.
    pub(crate) admitted: Vec<Admit<'static>>,
    /// The number of [`VerifyChunks`] messages received.
    pub(crate) verifications: usize,
    /// If present, requests are audited, and recording an outcome takes this long.
    pub(crate) audit_delay: Option<Duration>,
    keys: BTreeMap<String, (String, Value)>,
    buckets_created: u32,
}

/// A bucket's default encryption.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Rule {
    #[default]
    Owned,
    Kms,
    BucketKey,
}

/// A running mock.
#[derive(Clone)]
pub(crate) struct Service {
    pub(crate) socket: PathBuf,
    state: Arc<Mutex<State>>,
}

impl Service {
    pub(crate) fn start(folder: &Path) -> Self {
        let socket = folder.join("service.sock");
        let listener = UnixListener::bind(&socket).unwrap();
        let service = Self {
            socket,
            state: Arc::default(),
        };
        let serving = service.clone();
        tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let service = serving.clone();
                tokio::spawn(async move {
                    let respond = service_fn(|request| service.respond(request));
                    let stream = TokioIo::new(stream);
                    let http = hyper::server::conn::http1::Builder::new();
                    // The gateway may disconnect.
                    let _ = http.serve_connection(stream, respond).await;
                });
            }
        });
        service
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    async fn respond(
        &self,
        request: Request<Incoming>,
    ) -> Result<Response<Full<Bytes>>, std::convert::Infallible> {
        let (parts, body) = request.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        if parts.uri.path() == ReportOutcome::PATH {
            let delay = self.state().audit_delay;
            tokio::time::sleep(delay.unwrap()).await;
        }
        let mut state = self.state();
        let (status, body) = match parts.uri.path() {
            ReportOutcome::PATH => reply::<ReportOutcome>(&body, |_| Ok(Done {})),
            AdmitAll::PATH => reply::<AdmitAll>(&body, |AdmitAll(sent)| {
                Ok(sent.into_iter().map(|one| state.admit(one)).collect())
            }),
            BucketRequest::PATH => reply::<BucketRequest>(&body, |sent| state.execute(&sent)),
            DryRun::PATH => reply::<DryRun>(&body, |DryRun(sent)| {
                let before = state.buckets.clone();
                let mut done = state.execute(&sent)?;
                done.bucket = done
                    .bucket
                    .and_then(|it| Some(before.get(&it.name)?.0.clone()));
                state.buckets = before;
                Ok(done)
            }),
            FindRegion::PATH => reply::<FindRegion>(&body, |_| Ok("us-east-1".to_owned())),
            VerifyChunks::PATH => reply::<VerifyChunks>(&body, |sent| state.verify(&sent)),
            GenerateOwnedKey::PATH => reply::<GenerateOwnedKey>(&body, |sent| {
                Ok(state.generate_key(json!({ "bucket": sent.bucket })))
            }),
            UnwrapOwnedKey::PATH => reply::<UnwrapOwnedKey>(&body, |sent| {
                state.unwrap_key(&sent.sealed, &json!({ "bucket": sent.bucket }))
            }),
            _ => state.kms(&parts.headers, &body),
        };
        let mut response = Response::new(Full::from(body));
        *response.status_mut() = status;
        Ok(response)
    }
}

fn reply<M: Message>(
    body: &[u8],
    answer: impl FnOnce(M) -> Result<M::Reply, Error>,
) -> (StatusCode, Vec<u8>) {
    match answer(serde_json::from_slice(body).unwrap()) {
        Ok(reply) => (StatusCode::OK, serde_json::to_vec(&reply).unwrap()),
        Err(error) => {
            let status = StatusCode::from_u16(error.code.status()).unwrap();
            (status, serde_json::to_vec(&error).unwrap())
        }
    }
}

fn header<'h>(headers: &'h [(String, String)], name: &str) -> Option<&'h str> {
    let found = headers.iter().find(|(known, _)| known == name)?;
    Some(&found.1)
}

impl State {
    pub(crate) fn create_bucket(&mut self, name: &str, versioning: Versioning, rule: Rule) {
        self.buckets_created += 1;
        let bucket = Bucket {
            name: name.to_owned(),
            id: format!("{name}-{}", self.buckets_created),
            account: "111122223333".to_owned(),
            region: "us-east-1".to_owned(),
            partition: "aws".to_owned(),
            requires_binding: false,
            versioning,
        };
        self.buckets.insert(name.to_owned(), (bucket, rule));
    }

    fn admit(&mut self, sent: Admit<'static>) -> Result<Admitted, Error> {
        self.admitted.push(sent.clone());
        let uri: http::Uri = sent.head.target.parse().unwrap();
        let address = Address::parse(uri.path(), sent.head.host_bucket.as_deref()).unwrap();
        let name = address.bucket.clone().unwrap();
        let found = self.buckets.get(&name).cloned();
        let (bucket, rule) = found.ok_or_else(|| Error::from(Code::NoSuchBucket))?;
        let headers = &sent.head.headers;
        let caller = header(headers, "authorization");
        let may = |action| {
            let caller = caller.unwrap_or_default().to_owned();
            !self.denied.contains(&(caller, action))
        };
        let action = match sent.head.method.as_str() {
            "GET" | "HEAD" => "read",
            "DELETE" => "delete",
            _ => "write",
        };
        if !may(action) {
            return Err(Code::AccessDenied.into());
        }
        if let Some(key) = sent.object.as_ref().and_then(|it| it.bucket_key.as_ref()) {
            assert_eq!(key.id, KEY_ARN);
            if !may("kms") {
                return Err(Error::from_kms("AccessDeniedException", "no key for you"));
            }
        }
        let source = header(headers, "x-amz-copy-source").map(|source| {
            let source = Address::parse(source, None).unwrap().bucket.unwrap();
            self.buckets[&source].0.clone()
        });
        let is_chunked = header(headers, "x-amz-content-sha256")
            .is_some_and(|digest| digest.starts_with("STREAMING-AWS4"));
        Ok(Admitted {
            caller: Caller {
                account: caller.map(|_| "111122223333".to_owned()),
                arn: caller.unwrap_or_default().to_owned(),
                id: caller.unwrap_or_default().to_owned(),
            },
            sealing: Some(encryption(
                headers,
                rule,
                &address,
                self.alias_target.unwrap_or(KEY_ARN),
            )),
            source,
            refused: match &sent.details {
                Details::Deletions { objects, .. } => (0..objects.len())
                    .filter(|index| objects[*index].key.starts_with("kept"))
                    .collect(),
                _ => Vec::new(),
            },
            chunks: is_chunked.then(|| ChunkContext {
                key: "chunks".to_owned(),
                seed: "seed".to_owned(),
            }),
            session: caller.map(str::to_owned),
            may_list: may("list"),
            may_count_tags: true,
            has_key_access: true,
            is_audited: self.audit_delay.is_some(),
            bucket,
        })
    }

    fn execute(&mut self, sent: &BucketRequest) -> Result<BucketResponse, Error> {
        let uri: http::Uri = sent.head.target.parse().unwrap();
        let name = Address::parse(uri.path(), None).unwrap().bucket;
        let name = name.unwrap_or_default();
        let bucket = match sent.head.method.as_str() {
            "PUT" => {
                self.create_bucket(&name, Versioning::Never, Rule::Owned);
                Some(self.buckets[&name].0.clone())
            }
            "DELETE" => self.buckets.remove(&name).map(|(bucket, _)| bucket),
            _ => None,
        };
        let body = match (sent.head.method.as_str(), uri.query()) {
            ("GET", Some("versioning=")) => {
                "<VersioningConfiguration></VersioningConfiguration>".to_owned()
            }
            _ => String::from_utf8(sent.body.clone()).unwrap(),
        };
        Ok(BucketResponse {
            status: 200,
            headers: vec![("location".to_owned(), format!("/{name}"))],
            body,
            bucket,
        })
    }

    /// A mock signature is the digest of the previous signature and the chunk's digest.
    fn verify(&mut self, sent: &VerifyChunks) -> Result<Done, Error> {
        self.verifications += 1;
        let mut before = sent.claim.seed.clone();
        for chunk in sent.chunks.iter().chain(&sent.trailer) {
            if sign(&before, &chunk.digest) != chunk.signature {
                return Err(Code::SignatureDoesNotMatch.into());
            }
            before.clone_from(&chunk.signature);
        }
        Ok(Done {})
    }

    fn generate_key(&mut self, bound: Value) -> OwnedKey {
        let number = self.keys.len() as u8;
        let plaintext = STANDARD.encode([number; 32]);
        let sealed = STANDARD.encode(format!("sealed {number}"));
        let key = (plaintext.clone(), bound);
        self.keys.insert(sealed.clone(), key);
        OwnedKey { plaintext, sealed }
    }

    fn unwrap_key(&mut self, sealed: &str, bound: &Value) -> Result<OwnedKey, Error> {
        match self.keys.get(sealed) {
            Some((plaintext, known)) if known == bound => Ok(OwnedKey {
                plaintext: plaintext.clone(),
                sealed: sealed.to_owned(),
            }),
            _ => Err(Code::AccessDenied.into()),
        }
    }

    fn kms(&mut self, headers: &http::HeaderMap, body: &[u8]) -> (StatusCode, Vec<u8>) {
        let text = |name: &str| headers[name].to_str().unwrap().to_owned();
        let operation = text("x-amz-target").replace("TrentService.", "");
        let caller = text("authorization").replace("Strongroom-Forward ", "");
        let input: Value = serde_json::from_slice(body).unwrap();
        let context = input["EncryptionContext"].clone();
        let recorded = serde_json::from_value(context.clone()).unwrap();
        self.kms_calls.push((operation.clone(), caller, recorded));
        let refuse = |name: &str, message: &str| {
            let body = json!({ "__type": name, "message": message });
            (StatusCode::BAD_REQUEST, serde_json::to_vec(&body).unwrap())
        };
        if let Some((name, message)) = self.kms_error {
            return refuse(name, message);
        }
        let key = match operation.as_str() {
            "GenerateDataKey" => Ok(self.generate_key(context)),
            "Decrypt" => self.unwrap_key(input["CiphertextBlob"].as_str().unwrap(), &context),
            other => panic!("{other}"),
        };
        match key {
            Ok(key) => {
                let body = json!({
                    "KeyId": KEY_ARN, "Plaintext": key.plaintext, "CiphertextBlob": key.sealed,
                });
                (StatusCode::OK, serde_json::to_vec(&body).unwrap())
            }
            Err(_) => refuse("InvalidCiphertextException", ""),
        }
    }
}

fn encryption(
    headers: &[(String, String)],
    rule: Rule,
    address: &Address,
    key_arn: &str,
) -> Encryption {
    if header(headers, "x-amz-server-side-encryption-customer-algorithm").is_some() {
        return Encryption::Customer;
    }
    let is_bucket_key = rule == Rule::BucketKey;
    let rule = match header(headers, "x-amz-server-side-encryption") {
        Some("AES256") => Rule::Owned,
        Some("aws:kms") => Rule::Kms,
        _ => rule,
    };
    if rule == Rule::Owned {
        return Encryption::Owned;
    }
    let bucket = Address {
        key: None,
        ..address.clone()
    };
    let resource = if is_bucket_key { &bucket } else { address };
    let mut context = BTreeMap::from([("aws:s3:arn".to_owned(), resource.arn("aws"))]);
    if header(headers, "x-amz-server-side-encryption-context").is_some() {
        context.insert("project".to_owned(), "x".to_owned());
    }
    Encryption::Kms {
        key: KmsKey {
            id: "alias/objects".to_owned(),
            context,
        },
        key_arn: Some(key_arn.to_owned()),
        is_bucket_key,
    }
}

/// Computes a chunk signature as [`State::verify`] expects it.
pub(crate) fn sign(before: &str, digest: &str) -> String {
    hex::encode(&sha256(&[before.as_bytes(), digest.as_bytes()]))
}

/// The client address that the tests send as a front end.
pub(crate) const PEER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 7));
