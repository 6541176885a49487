//! Files as the objects of a bucket.

use std::io::{self, Cursor, ErrorKind, Read};

use super::BucketTarget;
use super::document::Refused;
use super::upload::Upload;
use crate::schedule::objects::PIECES_MAX;
use crate::schedule::target::Files;

impl Files for BucketTarget {
    fn for_each_file(
        &self,
        folder: &str,
        take: &mut dyn FnMut(&str) -> io::Result<()>,
    ) -> io::Result<()> {
        let folder = format!("{folder}/");
        self.scan(&folder, "", PIECES_MAX / 100, |key| {
            key.strip_prefix(&folder).map_or(Ok(()), &mut *take)
        })
    }

    fn put_file(&self, path: &str, content: Vec<u8>) -> io::Result<()> {
        let upload = Upload::of(Cursor::new(content))?;
        self.store.send(self.put_request(path, upload)).map(drop)
    }

    fn open_file(&self, path: &str) -> io::Result<Box<dyn Read>> {
        match self.get_object(path) {
            Err(error) if Refused::code_of(&error) == Some("NoSuchKey") => {
                Err(io::Error::new(ErrorKind::NotFound, error.to_string()))
            }
            download => Ok(Box::new(download?)),
        }
    }

    fn remove_file(&self, path: &str) -> io::Result<()> {
        self.delete_object(path)
    }
}
