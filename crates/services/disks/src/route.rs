//! Parses a request. It reads no records, so its errors reveal nothing about machines.

use http::{Method, StatusCode};
use strongroom_base::id::{AccountId, Region};

use crate::jwk::Point;
use crate::machine::is_name;

/// The longest request body, in bytes. The JWK of a point has about 270.
pub const BODY_BYTES_MAX: usize = 2048;

/// A request to `/disks/ACCOUNT/REGION/NAME/…`.
#[derive(Debug)]
pub struct Route {
    /// The account of the machine's key.
    pub account: AccountId,
    /// The Region of the machine's key.
    pub region: Region,
    /// The name of the machine.
    pub name: String,
    /// What is requested.
    pub action: Action,
}

/// The two requests of the protocol.
#[derive(Debug)]
pub enum Action {
    /// `GET …/adv`, optionally followed by the thumbprint of the signing key.
    Advertise(Option<String>),
    /// `POST …/rec/THUMBPRINT`, with a blinded point.
    Recover(String, Box<Point>),
}

impl Route {
    /// Parses a request.
    ///
    /// # Errors
    /// The status of the response.
    pub fn parse(method: &Method, path: &str, body: &[u8]) -> Result<Self, StatusCode> {
        const UNKNOWN: StatusCode = StatusCode::NOT_FOUND;
        let parts: Vec<&str> = path.splitn(7, '/').collect();
        let ["", "disks", account, region, name, action, rest @ ..] = parts.as_slice() else {
            return Err(UNKNOWN);
        };
        // Without a thumbprint, clevis asks for `adv/`.
        let thumbprint = rest.first().copied().filter(|text| !text.is_empty());
        // A thumbprint has the same alphabet as a name.
        if !is_name(name) || !thumbprint.is_none_or(is_name) {
            return Err(UNKNOWN);
        }
        let action = match (*action, thumbprint) {
            ("adv", _) if *method == Method::GET => {
                Action::Advertise(thumbprint.map(str::to_owned))
            }
            ("rec", Some(thumbprint)) if *method == Method::POST => {
                let point = Point::parse(body).ok_or(StatusCode::BAD_REQUEST)?;
                Action::Recover(thumbprint.to_owned(), Box::new(point))
            }
            _ => return Err(UNKNOWN),
        };
        Ok(Self {
            account: account.parse().map_err(|_| UNKNOWN)?,
            region: region.parse().map_err(|_| UNKNOWN)?,
            name: (*name).to_owned(),
            action,
        })
    }
}
