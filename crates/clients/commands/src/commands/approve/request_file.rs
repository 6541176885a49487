//! A request in a file, to which each approver adds a signature.

use std::path::{Path, PathBuf};

use strongroom_approval::{Request, RequestFile, Signature};
use strongroom_base::Env;

use super::lock::Lock;
use super::{Pending, changed_meanwhile, read, replace};
use crate::BoxError;
use crate::approver_key::ApproverKey;

pub(super) struct InFile {
    path: PathBuf,
    request: Request,
}

pub(super) fn open(path: &Path, text: &str) -> Result<InFile, BoxError> {
    Ok(InFile {
        path: path.to_owned(),
        request: parse(path, text)?.request,
    })
}

impl Pending for InFile {
    fn text(&self) -> String {
        self.request.text().to_owned()
    }

    fn sign(&mut self, key: &ApproverKey) -> Result<String, BoxError> {
        let _lock = Lock::acquire(&self.path)?;
        // Somebody else may have signed the file while this approver was reading.
        let mut file = parse(&self.path, &read(&self.path)?)?;
        if file.request != self.request {
            return Err(changed_meanwhile(&self.path));
        }
        let signature = Signature::new(&key.private, &self.request);
        file.add(signature.map_err(|_| "the key cannot sign")?)?;
        replace(&self.path, &file.to_string())?;
        Ok(format!(
            "Added signature {} to {}. Pass the file to the next approver, or to the requester.",
            file.signatures.len(),
            self.path.display()
        ))
    }
}

fn parse(path: &Path, text: &str) -> Result<RequestFile, BoxError> {
    let now = Env::system().clock.now();
    let file = RequestFile::parse(text);
    let file = file.and_then(|file| file.request.check_time(now).map(|()| file));
    Ok(file.map_err(|error| format!("{}: {error}", path.display()))?)
}
