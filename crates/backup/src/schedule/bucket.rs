//! An S3 bucket as the target of backups. Each is one PutObject, which a store applies completely
//! or not at all, so a kill leaves nothing behind.

mod diagnosis;
mod document;
mod download;
mod exchange;
mod journals;
mod read_ahead;
mod retry;
mod upload;

use std::fmt;
use std::io::{self, ErrorKind, Read};
use std::sync::Arc;

use http::Method;
use strongroom_base::percent::encode;
use strongroom_client::S3Client;

use super::name::{Name, Series};
use super::source::Source;
use super::target::{Journals, LISTED_MAX, Target, check_listed};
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
}

impl BucketTarget {
    /// Returns the target whose keys begin with `prefix`, which is empty or ends in a slash.
    pub fn new(client: S3Client, bucket: String, prefix: String) -> Self {
        Self {
            store: Arc::new(Store::new(client)),
            bucket,
            prefix,
        }
    }

    fn bucket_path(&self) -> String {
        let base = self
            .store
            .client
            .endpoint()
            .uri()
            .path()
            .trim_end_matches('/');
        format!("{base}/{}", escape(&self.bucket))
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
        format!("{}/{}", self.bucket_path(), key.join("/"))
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

    fn journals(&self) -> &dyn Journals {
        self
    }

    fn remedy(&self, error: &io::Error) -> &'static str {
        if error.kind() == ErrorKind::FileTooLarge {
            return "remove [backup] include_audit_log, or back up to a folder";
        }
        if error.kind() == ErrorKind::Unsupported {
            return "use a store with conditional writes or a folder, or remove [backup] journal";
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
            Some(_) => "check the store's free space, its quotas and its log",
        }
    }
}

impl fmt::Display for BucketTarget {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The host alone, because the rest of a URL may contain a password.
        let host = self
            .store
            .client
            .endpoint()
            .uri()
            .host()
            .unwrap_or_default();
        write!(out, "s3://{}/{} at {host}", self.bucket, self.prefix)
    }
}

fn escape(text: &str) -> String {
    let mut escaped = String::new();
    encode(text.as_bytes(), &mut escaped);
    escaped
}

#[cfg(test)]
mod tests;
