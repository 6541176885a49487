//! Journals as prefixes in a bucket.

use std::io::{self, Cursor, ErrorKind, Read};

use http::HeaderValue;
use http::header::IF_NONE_MATCH;
use tempfile::SpooledTempFile;

use super::document::Refused;
use super::read_ahead::ReadAhead;
use super::upload::Upload;
use super::{BucketTarget, PAGES_MAX, escape};
use crate::schedule::target::{
    JOURNAL_FILES_MAX, JournalReader, Journals, add_number, journal_file,
};

/// The object on which conditional writes are tested.
const PROBE: &str = "probe";

impl BucketTarget {
    fn create_object(&self, name: &str, upload: Upload) -> io::Result<()> {
        let mut request = self.put_request(name, upload);
        request
            .headers
            .insert(IF_NONE_MATCH, HeaderValue::from_static("*"));
        let Err(error) = self.store.send(request) else {
            return Ok(());
        };
        // S3 User Guide, "Conditional write behavior".
        Err(match Refused::code_of(&error) {
            Some("PreconditionFailed") => ErrorKind::AlreadyExists.into(),
            Some("NotImplemented") => unconditional(),
            _ => error,
        })
    }
}

impl Journals for BucketTarget {
    fn names(&self, start: &str) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        self.scan(start, "&delimiter=%2F", PAGES_MAX, |name| {
            names.push(name.trim_end_matches('/').to_owned());
            Ok(())
        })?;
        Ok(names)
    }

    fn prepare(&self, journal: &str) -> io::Result<()> {
        let probe = || {
            self.create_object(
                &format!("{journal}/{PROBE}"),
                Upload::of(Cursor::new(PROBE))?,
            )
        };
        match probe().and_then(|()| probe()) {
            Ok(()) => Err(unconditional()),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn numbers(&self, journal: &str, first: u64) -> io::Result<Vec<u64>> {
        let (folder, mut numbers) = (format!("{journal}/"), Vec::new());
        let before = format!("{}{}", self.prefix, key(journal, first.saturating_sub(1)));
        let query = format!("&start-after={}", escape(&before));
        self.scan(&folder, &query, JOURNAL_FILES_MAX / 100, |key| {
            add_number(
                &mut numbers,
                key.strip_prefix(&folder).unwrap_or_default(),
                first,
            )
        })?;
        numbers.sort_unstable();
        Ok(numbers)
    }

    fn create(&self, journal: &str, number: u64, content: SpooledTempFile) -> io::Result<()> {
        let upload = Upload::of(content)?;
        let created = self.create_object(&key(journal, number), upload.clone());
        // An attempt whose answer was lost may have created the file.
        if created
            .as_ref()
            .is_err_and(|error| error.kind() == ErrorKind::AlreadyExists)
            && let Some(existing) = self.read(journal, number)?
            && upload.equals(existing)?
        {
            return Ok(());
        }
        created
    }

    fn read(&self, journal: &str, number: u64) -> io::Result<Option<Box<dyn Read>>> {
        let name = key(journal, number);
        if_found(self.content(&name, self.get_object(&name)))
    }

    fn reader<'j>(&'j self, journal: &'j str) -> JournalReader<'j> {
        let mut files = ReadAhead::new(&self.store, move |number| {
            self.object_path(&key(journal, number))
        });
        Box::new(move |number| if_found(self.content(&key(journal, number), files.read(number))))
    }

    fn delete(&self, journal: &str, number: u64) -> io::Result<()> {
        self.delete_object(&key(journal, number))
    }
}

fn if_found(outcome: io::Result<Box<dyn Read>>) -> io::Result<Option<Box<dyn Read>>> {
    match outcome {
        Err(error) if Refused::code_of(&error) == Some("NoSuchKey") => Ok(None),
        outcome => outcome.map(Some),
    }
}

fn key(journal: &str, number: u64) -> String {
    format!("{journal}/{}", journal_file(number))
}

fn unconditional() -> io::Error {
    io::Error::new(
        ErrorKind::Unsupported,
        "the store does not honor If-None-Match",
    )
}
