//! An S3 bucket as the target of backups. Each is one PutObject, which a store applies completely
//! or not at all, so a kill leaves nothing behind.

mod diagnosis;
mod document;
mod download;
mod exchange;
mod files;
mod journals;
mod read_ahead;
mod retry;
mod upload;

use std::fmt;
use std::io::{self, ErrorKind, Read};
use std::net::IpAddr;
use std::sync::Arc;

use http::Method;
use serde::Deserialize;
use strongroom_base::percent::encode;
use strongroom_http_client::S3Client;

use super::name::{Name, Series};
use super::source::Source;
use super::target::{Files, Journals, LISTED_MAX, Target, check_listed};
use super::unreadable::Unreadable;
use crate::making::NotMade;
use document::{Refused, texts};
use download::Download;
use exchange::{Request, Store};
use upload::Upload;

/// S3 User Guide, "Uploading objects": the limit of a single PUT.
const OBJECT_BYTES_MAX: u64 = 5 << 30;
/// The most pages of a listing. A full one has 1,000 keys.
const PAGES_MAX: usize = LISTED_MAX / 100;
/// A longer page is cut, and so is malformed.
const PAGE_BYTES_MAX: usize = 8 << 20;
const LISTING: &str = "ListBucketResult";

/// A bucket that stores backups.
pub struct BucketTarget {
    store: Arc<Store>,
    bucket: String,
    prefix: String,
    /// The host of the configured endpoint, because the rest of a URL may contain a password.
    host: String,
    addressing: Addressing,
}

/// Where a request names its bucket (S3 User Guide, "Virtual hosting of general purpose buckets").
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Addressing {
    /// In the path.
    #[default]
    Path,
    /// Before the endpoint's host name.
    Virtual,
}

impl BucketTarget {
    /// Returns the target whose keys begin with `prefix`, which is empty or ends in a slash.
    ///
    /// # Errors
    /// If the bucket and the endpoint's host do not form a host name.
    pub fn new(
        client: &S3Client,
        addressing: Addressing,
        bucket: String,
        prefix: String,
    ) -> io::Result<Self> {
        let host = client.endpoint().uri().host().unwrap_or_default();
        Self::at(client, host, addressing, bucket, prefix)
    }

    fn at(
        client: &S3Client,
        host: &str,
        addressing: Addressing,
        bucket: String,
        prefix: String,
    ) -> io::Result<Self> {
        let client = match addressing {
            Addressing::Path => client.with_host(host)?,
            Addressing::Virtual if host.starts_with('[') || host.parse::<IpAddr>().is_ok() => {
                return Err(io::Error::other(
                    "virtual addressing needs a host name, not an IP address",
                ));
            }
            Addressing::Virtual => client.with_host(&format!("{bucket}.{host}"))?,
        };
        Ok(Self {
            store: Arc::new(Store::new(client)),
            bucket,
            prefix,
            host: host.to_owned(),
            addressing,
        })
    }

    fn bucket_path(&self) -> String {
        let endpoint = self.store.client.endpoint();
        let base = endpoint.uri().path().trim_end_matches('/');
        match self.addressing {
            Addressing::Path => format!("{base}/{}", escape(&self.bucket)),
            Addressing::Virtual => format!("{base}/"),
        }
    }

    /// Lists the keys that begin with `start`, and gives `take` each key and subfolder without the
    /// target's prefix. `query` has further parameters.
    fn scan(
        &self,
        start: &str,
        query: &str,
        pages_max: usize,
        mut take: impl FnMut(&str) -> io::Result<()>,
    ) -> io::Result<()> {
        let own_prefix = format!("{}{start}", self.prefix);
        let prefix = escape(&own_prefix);
        let first = format!("{}?list-type=2&prefix={prefix}{query}", self.bucket_path());
        let mut path = first.clone();
        for _ in 0..pages_max {
            let request = Request {
                buffered_bytes: PAGE_BYTES_MAX,
                ..Request::new(Method::GET, path)
            };
            let page = self.store.send(request)?.received;
            // The listing repeats its own prefix in the same element as those of subfolders.
            let folders = texts(&page, LISTING, "Prefix")?
                .into_iter()
                .filter(|it| it.len() > own_prefix.len());
            for key in texts(&page, LISTING, "Key")?.into_iter().chain(folders) {
                key.strip_prefix(&self.prefix).map_or(Ok(()), &mut take)?;
            }
            let token = texts(&page, LISTING, "NextContinuationToken")?.pop();
            match token.filter(|token| !token.is_empty()) {
                Some(token) => path = format!("{first}&continuation-token={}", escape(&token)),
                None => return Ok(()),
            }
        }
        Err(io::Error::other("the store's listing does not end"))
    }

    fn delete_object(&self, name: &str) -> io::Result<()> {
        match self
            .store
            .send(Request::new(Method::DELETE, self.object_path(name)))
        {
            Err(error) if Refused::code_of(&error) == Some("NoSuchKey") => Ok(()),
            sent => sent.map(drop),
        }
    }

    fn get_object(&self, name: &str) -> io::Result<Download> {
        let path = self.object_path(name);
        let response = self.store.send(Request::new(Method::GET, path.clone()))?;
        Ok(Download::new(&self.store, path, response))
    }

    fn put_request(&self, name: &str, upload: Upload) -> Request {
        Request {
            upload: Some(upload),
            ..Request::new(Method::PUT, self.object_path(name))
        }
    }

    fn object_path(&self, name: &str) -> String {
        let key = format!("{}{}", self.prefix, name);
        let key: Vec<_> = key.split('/').map(escape).collect();
        let bucket = self.bucket_path();
        format!("{}/{}", bucket.trim_end_matches('/'), key.join("/"))
    }
}

impl Target for BucketTarget {
    fn list(&self, series: &Series) -> io::Result<Vec<Name>> {
        let mut names = Vec::new();
        self.scan(&Name::prefix(series), "", PAGES_MAX, |text| {
            names.extend(Name::parse(series, text));
            check_listed(&names)
        })?;
        Ok(names)
    }

    fn store(&self, name: &Name, source: &Source) -> Result<(), NotMade> {
        let mut spool = source.spool()?;
        let written = source.write(&mut spool);
        let upload = written.and_then(|()| Upload::of(spool).map_err(NotMade::Write));
        let upload = upload.map_err(|error| match error {
            NotMade::Write(error) => NotMade::File(source.data.clone(), error),
            error => error,
        })?;
        if upload.length > OBJECT_BYTES_MAX {
            let text = "it exceeds 5 GiB, the limit of one upload";
            return Err(NotMade::Write(io::Error::new(
                ErrorKind::FileTooLarge,
                text,
            )));
        }
        let sent = self.store.send(self.put_request(name.as_str(), upload));
        sent.map(drop).map_err(NotMade::Write)
    }

    fn open(&self, name: &Name) -> io::Result<Box<dyn Read>> {
        self.content(name.as_str(), self.get_object(name.as_str()))
    }

    fn remove(&self, name: &Name) -> io::Result<()> {
        self.delete_object(name.as_str())
    }

    fn sweep(&self, _: &Series) {}

    fn in_same_store(&self, address: &str) -> Option<Arc<dyn Target>> {
        let (place, host) = address.strip_prefix("s3://")?.rsplit_once(" at ")?;
        let (bucket, prefix) = place.split_once('/').filter(|_| host == self.host)?;
        let (client, addressing) = (&self.store.client, self.addressing);
        let target = Self::at(client, host, addressing, bucket.into(), prefix.into());
        Some(Arc::new(target.ok()?))
    }

    fn journals(&self) -> &dyn Journals {
        self
    }

    fn files(&self) -> Option<&dyn Files> {
        Some(self)
    }

    fn is_transient(&self, error: &io::Error) -> bool {
        retry::is_transient(error)
    }

    fn remedy(&self, error: &io::Error) -> &'static str {
        if error.kind() == ErrorKind::FileTooLarge {
            return "back up to a folder instead";
        }
        if error.kind() == ErrorKind::Unsupported {
            return r#"use a store with conditional writes or a folder, or set `journal = "off"` in [backup]"#;
        }
        if let Some(object) = Unreadable::of(error) {
            return object.obstacle.remedy();
        }
        match Refused::code_of(error) {
            None => "check that the store runs, and `endpoint` and `ca` in [backup.s3]",
            Some("NoSuchBucket") => "create the bucket, or correct [backup] bucket and restart",
            Some("InvalidAccessKeyId" | "SignatureDoesNotMatch") => {
                "correct the access key in the files that [backup.s3] names, and restart"
            }
            Some("AccessDenied") => {
                "allow the access key s3:ListBucket, s3:PutObject, s3:GetObject and s3:DeleteObject"
            }
            Some("AuthorizationHeaderMalformed" | "PermanentRedirect" | "TemporaryRedirect") => {
                "set `endpoint` and `region` in [backup.s3] to those of the bucket, and restart"
            }
            Some("RequestTimeTooSkewed") => "correct the system clock",
            Some(
                "InvalidPathAccess"
                | "PathStyleDomainForbidden"
                | "SecondLevelDomainForbidden"
                | "VirtualHostDomainRequired",
            ) => r#"set `addressing = "virtual"` in [backup], and restart"#,
            Some(_) => {
                "check the store's free space, its quotas and its log, and whether it needs \
                 `addressing = \"virtual\"` in [backup]"
            }
        }
    }
}

impl fmt::Display for BucketTarget {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "s3://{}/{} at {}", self.bucket, self.prefix, self.host)
    }
}

fn escape(text: &str) -> String {
    let mut escaped = String::new();
    encode(text.as_bytes(), &mut escaped);
    escaped
}

#[cfg(test)]
mod tests;
