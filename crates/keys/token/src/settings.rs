//! The operator's decisions about keys. They are options of this program, so that not even a
//! compromised server can change them.

use std::collections::BTreeMap;

use strongroom_base::id::{AccountId, Region};
use strongroom_token_api::uri::Uri;

/// With these limits, the names of all offers fit in one frame.
const OFFERS_MAX: usize = 60;
const NAME_BYTES_MAX: usize = 64;

pub(crate) struct Settings {
    pub allows_wrapped_export: bool,
    /// The existing keys that may be adopted, by `ACCOUNT/REGION/NAME`.
    pub offers: BTreeMap<String, Uri>,
}

/// Parses the values of `--offer`. An error does not repeat the URI, which might contain a PIN.
pub(crate) fn parse_offers(options: &[String]) -> Result<BTreeMap<String, Uri>, String> {
    if options.len() > OFFERS_MAX {
        return Err(format!(
            "--offer is given more than {OFFERS_MAX} times; remove some"
        ));
    }
    let mut offers = BTreeMap::new();
    for option in options {
        let Some((name, uri)) = option.split_once('=').filter(|(name, _)| is_valid(name)) else {
            return Err(format!(
                "--offer must be ACCOUNT/REGION/NAME=URI, such as \
                 111122223333/us-east-1/release=pkcs11:object=release; NAME has up to \
                 {NAME_BYTES_MAX} letters, digits, `-`, `_` and `.`"
            ));
        };
        let uri = Uri::of_key(uri).map_err(|error| format!("--offer {name}: {error}"))?;
        if offers.insert(name.to_owned(), uri).is_some() {
            return Err(format!("--offer {name} is given twice; rename one"));
        }
    }
    Ok(offers)
}

fn is_valid(offer: &str) -> bool {
    let [account, region, name] = offer.split('/').collect::<Vec<_>>()[..] else {
        return false;
    };
    account.parse::<AccountId>().is_ok()
        && region.parse::<Region>().is_ok()
        && (1..=NAME_BYTES_MAX).contains(&name.len())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}
