//! Calls AWS's APIs as any customer does: HTTP(S) requests signed with access keys, to Strongroom, AWS or whoever else
//! speaks them. It has no other way in, follows no redirects, and tells nobody a secret access key.

mod bearer;
mod endpoint;
pub mod exchange;
mod flow;
mod kms;
mod proxy;
mod retry;
mod s3;
mod tls;
pub mod uncopied;

pub use bearer::bearer;
pub use endpoint::{Connection, Endpoint, Unreachable};
pub use flow::{Flow, Flowing};
pub use kms::{
    CredentialSource, Credentials, KmsClient, PendingCredentials, RequestError, Service, judge,
};
pub use proxy::{Exemption, InvalidProxy, Proxy, set_proxy};
pub use retry::{Backoff, is_transient};
pub use s3::{S3Client, S3Options};
pub use tls::{
    TlsFault, Trusted, certificates, connector, private_key, read_pem, roots, roots_with_system,
};
