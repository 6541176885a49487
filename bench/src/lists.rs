//! What those ask for who look after accounts and keys: lists, each read from its first page to the last, and what fills them.

use std::thread;
use std::time::{Duration, Instant};

use strongroom_aws::xml::uri_encode;

use crate::operation::operation;
use crate::request::{
    Api, CLOUDTRAIL, CLOUDWATCH, Call, IAM, KMS, SECRETS_MANAGER, Signer, TAGGING,
};
use crate::set_up::{call_each, calls, exchange, make_keys};
use crate::stream::Endpoint;
use crate::{Outcome, fault};

/// Who has the grants of a long list; `strongroom dev` knows every account.
const GRANTEE: &str = "arn:aws:iam::000000000000:root";

/// A list of an API.
#[derive(Clone, Copy, Debug)]
pub struct List {
    /// The operation, by which it is also called on the command line.
    pub name: &'static str,
    /// How often a second it may be asked for, where that is seldom.
    pub rate: Option<f64>,
    api: Api,
    /// The body of a request. `${key}` stands for a key's id, `${next}` for what asks for a page after the first.
    body: &'static str,
    next: Next,
    pages_max: usize,
}

/// How the next page is named: what stands before and after its token in a reply, and in the request for it.
#[derive(Clone, Copy, Debug)]
struct Next {
    told: (&'static str, &'static str),
    asked: (&'static str, &'static str),
}

const MARKER: Next = Next {
    told: ("\"NextMarker\":\"", "\""),
    asked: (",\"Marker\":\"", "\""),
};
const TOKEN: Next = Next {
    told: ("\"NextToken\":\"", "\""),
    asked: (",\"NextToken\":\"", "\""),
};
const PAGINATION_TOKEN: Next = Next {
    told: ("\"PaginationToken\":\"", "\""),
    asked: (",\"PaginationToken\":\"", "\""),
};
const FORM_MARKER: Next = Next {
    told: ("<Marker>", "</Marker>"),
    asked: ("&Marker=", ""),
};

/// The lists that [`fill`] fills.
pub const LISTS: &[List] = &[
    list(
        "ListUsers",
        IAM,
        "Action=ListUsers&Version=2010-05-08&MaxItems=100${next}",
        FORM_MARKER,
    ),
    list(
        "GetAccountAuthorizationDetails",
        IAM,
        "Action=GetAccountAuthorizationDetails&Version=2010-05-08&MaxItems=100${next}",
        FORM_MARKER,
    ),
    list("ListKeys", KMS, "{\"Limit\":100${next}}", MARKER),
    list("ListAliases", KMS, "{\"Limit\":100${next}}", MARKER),
    list(
        "ListGrants",
        KMS,
        "{\"KeyId\":\"${key}\",\"Limit\":100${next}}",
        MARKER,
    ),
    list(
        "ListMetrics",
        CLOUDWATCH,
        "{\"Namespace\":\"AWS/KMS\"${next}}",
        TOKEN,
    ),
    // CloudTrail API, LookupEvents: two calls a second.
    List {
        rate: Some(1.8),
        pages_max: 5,
        ..list(
            "LookupEvents",
            CLOUDTRAIL,
            "{\"MaxResults\":50${next}}",
            TOKEN,
        )
    },
];

/// Lists of secrets, by a description instead of the operation. The filters select the prefix and tag value `rare`.
pub const SECRET_LISTS: &[(&str, List)] = &[
    ("ListSecrets", secrets(r#"{"MaxResults":100${next}}"#)),
    (
        "ListSecrets by last change",
        secrets(r#"{"SortBy":"last-changed-date"${next}}"#),
    ),
    (
        "ListSecrets with a name filter",
        secrets(r#"{"Filters":[{"Key":"name","Values":["rare/"]}]${next}}"#),
    ),
    (
        "ListSecrets with a tag filter",
        secrets(r#"{"Filters":[{"Key":"tag-value","Values":["rare"]}]${next}}"#),
    ),
    (
        "GetResources",
        resources(r#"{"ResourcesPerPage":100${next}}"#),
    ),
    (
        "GetResources with a tag filter",
        resources(r#"{"TagFilters":[{"Key":"group","Values":["rare"]}]${next}}"#),
    ),
];

const fn secrets(body: &'static str) -> List {
    list("ListSecrets", SECRETS_MANAGER, body, TOKEN)
}

const fn resources(body: &'static str) -> List {
    list("GetResources", TAGGING, body, PAGINATION_TOKEN)
}

const fn list(name: &'static str, api: Api, body: &'static str, next: Next) -> List {
    List {
        name,
        rate: None,
        api,
        body,
        next,
        pages_max: usize::MAX,
    }
}

/// The list called `name`, if there is one.
pub fn named(name: &str) -> Option<&'static List> {
    LISTS.iter().find(|list| list.name == name)
}

impl List {
    /// The request for the first page. A list of what one key has is of `key`.
    pub fn first_page(&self, key: &str) -> Call {
        self.page(key, "")
    }

    fn page(&self, key: &str, next: &str) -> Call {
        let body = self.body.replace("${key}", key).replace("${next}", next);
        Call::Aws(self.api, self.name.to_owned(), body)
    }

    /// Asks for one page after another; how long the replies took.
    pub fn walk(&self, endpoint: &Endpoint, signer: &Signer, key: &str) -> Outcome<Duration> {
        let mut stream = endpoint.connect().map_err(fault("connecting"))?;
        let (mut next, mut took) = (String::new(), Duration::ZERO);
        for _ in 0..self.pages_max {
            let request = signer.bytes(&self.page(key, &next))?;
            let begun = Instant::now();
            let (page, stays_open) = exchange(&mut stream, &request)?;
            took += begun.elapsed();
            if let Some(rate) = self.rate {
                thread::sleep(Duration::from_secs_f64(1.0 / rate));
            }
            let Some(token) = self.next.after(&page) else {
                break;
            };
            next = token;
            if !stays_open {
                stream = endpoint.connect().map_err(fault("connecting"))?;
            }
        }
        Ok(took)
    }
}

impl Next {
    /// What asks for the page after `page`; nothing when that was the last.
    fn after(&self, page: &str) -> Option<String> {
        let (before, after) = self.told;
        let (_, rest) = page.split_once(before)?;
        let (token, _) = rest.split_once(after)?;
        let (before, after) = self.asked;
        // The tagging API marks its last page with an empty token.
        (!token.is_empty()).then(|| format!("{before}{}{after}", uri_encode(token)))
    }
}

/// How much there is to list.
#[derive(Clone, Copy, Debug)]
pub struct Amount {
    /// Users.
    pub users: usize,
    /// Keys, each with an alias.
    pub keys: usize,
    /// Grants of one key.
    pub grants: usize,
}

impl Amount {
    /// So many times as much.
    #[must_use]
    pub fn times(self, times: usize) -> Self {
        Self {
            users: self.users.saturating_mul(times),
            keys: self.keys.saturating_mul(times),
            grants: self.grants.saturating_mul(times),
        }
    }
}

/// Makes `amount` of everything, and uses each key once. Returns the id of the key that has the grants.
pub fn fill(endpoint: &Endpoint, signer: &Signer, amount: Amount) -> Outcome<String> {
    let each = |calls: Vec<Call>| call_each(endpoint, signer, &calls);
    let users = (0..amount.users).map(|number| new_user("list", number));
    each(users.collect())?;
    let encrypt = operation("Encrypt")?;
    let keys = make_keys(endpoint, signer, &encrypt, amount.keys)?;
    each(calls(endpoint, signer, &encrypt, &keys, amount.keys)?)?;
    let aliases = keys.iter().enumerate().map(|(number, key)| {
        let body = format!("{{\"AliasName\":\"alias/list-{number}\",\"TargetKeyId\":\"{key}\"}}");
        Call::Kms("CreateAlias".to_owned(), body)
    });
    each(aliases.collect())?;
    let first = keys.first().ok_or("a list of nothing")?;
    let grants = (0..amount.grants).map(|number| {
        let body = format!(
            "{{\"KeyId\":\"{first}\",\"GranteePrincipal\":\"{GRANTEE}\",\"Operations\":[\"Decrypt\"],\"Name\":\"list-{number}\"}}"
        );
        Call::Kms("CreateGrant".to_owned(), body)
    });
    each(grants.collect())?;
    Ok(first.clone())
}

/// Creates the user `number` of those whose names begin with `start`, and returns how long that took.
pub fn create_user(
    endpoint: &Endpoint,
    signer: &Signer,
    start: &str,
    number: usize,
) -> Outcome<Duration> {
    let mut stream = endpoint.connect().map_err(fault("connecting"))?;
    let request = signer.bytes(&new_user(start, number))?;
    let begun = Instant::now();
    exchange(&mut stream, &request)?;
    Ok(begun.elapsed())
}

fn new_user(start: &str, number: usize) -> Call {
    let body = format!("Action=CreateUser&Version=2010-05-08&UserName={start}-{number}");
    Call::Aws(IAM, "CreateUser".to_owned(), body)
}

#[cfg(test)]
mod tests {
    use super::{FORM_MARKER, MARKER, TOKEN, named};
    use crate::request::{Call, IAM, KMS};

    #[test]
    fn pages_name_the_next() {
        for (next, page, asked) in [
            (
                MARKER,
                r#"{"Keys":[],"NextMarker":"ab_c","Truncated":true}"#,
                Some(r#","Marker":"ab_c""#),
            ),
            (MARKER, r#"{"Keys":[],"Truncated":false}"#, None),
            (
                TOKEN,
                r#"{"Events":[{"CloudTrailEvent":"{\"NextToken\":\"x\"}"}],"NextToken":"y"}"#,
                Some(r#","NextToken":"y""#),
            ),
            (
                FORM_MARKER,
                "<IsTruncated>true</IsTruncated><Marker>a+b</Marker>",
                Some("&Marker=a%2Bb"),
            ),
        ] {
            assert_eq!(next.after(page).as_deref(), asked, "{page}");
        }
    }

    #[test]
    fn requests_are_filled_in() {
        let grants = named("ListGrants").unwrap();
        let body = r#"{"KeyId":"k","Limit":100,"Marker":"m"}"#.to_owned();
        let call = Call::Aws(KMS, "ListGrants".to_owned(), body);
        assert_eq!(grants.page("k", r#","Marker":"m""#), call);
        let users = named("ListUsers").unwrap();
        let body = "Action=ListUsers&Version=2010-05-08&MaxItems=100".to_owned();
        let call = Call::Aws(IAM, "ListUsers".to_owned(), body);
        assert_eq!(users.first_page(""), call);
        assert!(named("ListNothing").is_none());
    }
}
