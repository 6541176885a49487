//! Verifies chunk signatures. Only the service has the signing key, so the gateway sends it the
//! chunk digests in batches.

use std::sync::Arc;

use strongroom_aws::s3::admission::{Chunk, ChunkContext, VerifyChunks};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::hex;
use strongroom_crypto::digest::{Sha256, sha256};

use crate::service::Service;

/// The number of chunks per verification request.
const BATCH_CHUNKS: usize = 512;
const TRAILER_SIGNATURE: &str = "x-amz-trailer-signature";

/// Collects the chunks that have not been verified yet.
pub(super) struct ChunkVerifier {
    service: Arc<Service>,
    /// Its seed is the signature that precedes `chunks`.
    claim: ChunkContext,
    chunks: Vec<Chunk>,
    /// The digest and signature of the chunk being received.
    current: Option<(Sha256, String)>,
    /// The trailers in their canonical, signed form.
    trailer: String,
    trailer_signature: Option<String>,
}

impl ChunkVerifier {
    pub(super) fn new(claim: ChunkContext, service: Arc<Service>) -> Self {
        Self {
            service,
            claim,
            chunks: Vec::new(),
            current: None,
            trailer: String::new(),
            trailer_signature: None,
        }
    }

    /// Starts a new chunk, and verifies the pending batch if it is full.
    pub(super) async fn begin(&mut self, signature: Option<String>) -> Result<(), Error> {
        let signature = signature.ok_or_else(|| Error::from(Code::SignatureDoesNotMatch))?;
        self.end_chunk();
        self.current = Some((Sha256::new(), signature));
        match self.chunks.len() < BATCH_CHUNKS {
            true => Ok(()),
            false => self.verify(None).await,
        }
    }

    pub(super) fn update(&mut self, data: &[u8]) {
        if let Some((digest, _)) = &mut self.current {
            digest.update(data);
        }
    }

    pub(super) fn trailer(&mut self, name: &str, value: &str) {
        if name == TRAILER_SIGNATURE {
            self.trailer_signature = Some(value.to_owned());
        } else {
            self.trailer.push_str(&format!("{name}:{value}\n"));
        }
    }

    /// Verifies the remaining chunks and the trailers.
    pub(super) async fn finish(&mut self) -> Result<(), Error> {
        self.end_chunk();
        let trailer = match (self.trailer_signature.take(), self.trailer.as_str()) {
            (Some(signature), lines) => Some(Chunk {
                digest: hex::encode(&sha256(&[lines.as_bytes()])),
                signature,
            }),
            (None, "") => None,
            (None, _) => return Err(Code::SignatureDoesNotMatch.into()),
        };
        self.verify(trailer).await
    }

    fn end_chunk(&mut self) {
        if let Some((digest, signature)) = self.current.take() {
            let digest = hex::encode(&digest.finish());
            self.chunks.push(Chunk { digest, signature });
        }
    }

    async fn verify(&mut self, trailer: Option<Chunk>) -> Result<(), Error> {
        let chunks = std::mem::take(&mut self.chunks);
        let last = chunks.last().map(|chunk| chunk.signature.clone());
        let claim = self.claim.clone();
        let message = VerifyChunks {
            claim,
            chunks,
            trailer,
        };
        self.service.call(&message).await?;
        if let Some(last) = last {
            self.claim.seed = last;
        }
        Ok(())
    }
}
