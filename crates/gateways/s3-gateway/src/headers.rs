//! Sets HTTP headers from text, for responses to clients and for requests to a remote store.

use http::{HeaderMap, HeaderName};
use strongroom_aws::s3::{Error, header_value};

/// Sets a header from text in which each character stands for one byte.
///
/// # Errors
///
/// InvalidArgument if the name or the value is not valid in HTTP.
pub(crate) fn insert_header(headers: &mut HeaderMap, name: &str, text: &str) -> Result<(), Error> {
    let invalid = || Error::invalid_argument("Header value cannot be represented.", name, text);
    let value = header_value(text).ok_or_else(invalid)?;
    let name = HeaderName::try_from(name).map_err(|_| invalid())?;
    headers.insert(name, value);
    Ok(())
}
