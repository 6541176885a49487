//! Tells an object that cannot be read from a bucket that fails.

use std::io::{self, Read};

use http::{Method, StatusCode};

use super::document::{Refused, texts};
use super::download::Download;
use super::exchange::Request;
use super::{BucketTarget, LISTING, escape};
use crate::schedule::unreadable::{Obstacle, Unreadable};

impl BucketTarget {
    /// Returns the content from the `outcome` of a GET. If only the object `name` is at fault, it is
    /// the reading that fails, as with a file in a folder.
    pub(super) fn content(
        &self,
        name: &str,
        outcome: io::Result<Download>,
    ) -> io::Result<Box<dyn Read>> {
        let error = match outcome {
            Ok(download) => return Ok(Box::new(download)),
            Err(error) => error,
        };
        let obstacle = self.obstacle(name, &error).ok_or(error)?;
        Ok(Box::new(Unreadable {
            name: name.to_owned(),
            obstacle,
        }))
    }

    fn obstacle(&self, name: &str, error: &io::Error) -> Option<Obstacle> {
        let refused = error.get_ref()?.downcast_ref::<Refused>()?;
        let obstacle = match refused.code.as_str() {
            "InvalidObjectState" => return Some(Obstacle::Archived),
            code if code == "AccessDenied" || code.starts_with("KMS.") => Obstacle::Denied,
            _ if refused.status == StatusCode::INTERNAL_SERVER_ERROR => Obstacle::Failing,
            _ => return None,
        };
        // A store can give the same answers for an object that does not exist.
        self.first_names(name)
            .ok()?
            .iter()
            .find(|found| *found == name)?;
        if obstacle == Obstacle::Denied {
            return Some(obstacle);
        }
        // In an outage, a reader must not spend its retries on each object in turn.
        let other = self
            .first_names("")
            .ok()?
            .into_iter()
            .find(|found| found != name)?;
        self.get_object(&other).is_ok().then_some(obstacle)
    }

    /// Returns the first few objects whose names begin with `start`, without markers of folders.
    fn first_names(&self, start: &str) -> io::Result<Vec<String>> {
        let prefix = escape(&format!("{}{start}", self.prefix));
        let path = format!(
            "{}?list-type=2&max-keys=4&prefix={prefix}",
            self.bucket_path()
        );
        let page = self.store.send(Request::new(Method::GET, path))?.received;
        let keys = texts(&page, LISTING, "Key")?;
        let objects = keys.iter().filter(|key| !key.ends_with('/'));
        Ok(objects
            .filter_map(|key| key.strip_prefix(&self.prefix).map(str::to_owned))
            .collect())
    }
}
