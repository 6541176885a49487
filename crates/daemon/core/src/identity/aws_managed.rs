//! The AWS managed policies, defined by the text files in `aws_managed/`. They never change at run
//! time.
//!
//! Their names match AWS's, and so do their permissions for the actions that Strongroom serves,
//! which `test_managed_policies.py` checks. Permissions for other services are abridged.

mod statements;

use std::cmp::Ordering;
use std::ops::Deref;
use std::sync::{Arc, LazyLock, OnceLock};

use strongroom_policy::{CompiledPolicy, Grammar};

/// The policy definitions, separated by empty lines.
///
/// The first line of each has its name, preceded by any path other than `/`, and its ID. The second
/// is its description, and the statements follow. Lines that begin with `#` are comments.
pub const TEXTS: &[&str] = &[
    include_str!("aws_managed/general.txt"),
    include_str!("aws_managed/security.txt"),
    include_str!("aws_managed/compute.txt"),
    include_str!("aws_managed/data.txt"),
    include_str!("aws_managed/operations.txt"),
];

/// All AWS managed policies, sorted by name and ignoring case.
pub static AWS_MANAGED_POLICIES: LazyLock<Vec<AwsManagedPolicy>> = LazyLock::new(|| {
    let mut all: Vec<_> = DOCUMENTS
        .iter()
        .filter_map(AwsManagedPolicy::read)
        .collect();
    all.sort_by(|one, other| compare(one.name, other.name));
    all
});

static DOCUMENTS: LazyLock<Vec<Document>> = LazyLock::new(|| {
    let policies = TEXTS.iter().flat_map(|text| text.split("\n\n"));
    let policies = policies.filter(|policy| !policy.starts_with('#'));
    policies.map(Document::of).collect()
});

/// A managed policy that every account has.
pub struct AwsManagedPolicy {
    /// Its name, which is unique across all paths.
    pub name: &'static str,
    /// Its path, `/` or `/…/`.
    pub path: &'static str,
    /// Its unique id.
    pub id: &'static str,
    /// Its description.
    pub description: &'static str,
    /// The document.
    pub document: &'static Document,
    compiled: OnceLock<Option<Arc<CompiledPolicy>>>,
}

impl AwsManagedPolicy {
    /// Looks up a policy by name, ignoring case.
    pub fn named(name: &str) -> Option<&'static Self> {
        let all = &*AWS_MANAGED_POLICIES;
        let place = all.binary_search_by(|policy| compare(policy.name, name));
        place.ok().and_then(|place| all.get(place))
    }

    /// Returns the ARN.
    pub fn arn(&self, partition: &str) -> String {
        ["arn:", partition, ":iam::aws:policy", self.path, self.name].concat()
    }

    /// Returns the compiled document. A test ensures that this is never `None`.
    pub fn compiled(&self) -> Option<&Arc<CompiledPolicy>> {
        let compile = || {
            let policy = super::compile(self.document, Grammar::Identity);
            policy.ok().map(Arc::new)
        };
        self.compiled.get_or_init(compile).as_ref()
    }

    fn read(document: &'static Document) -> Option<Self> {
        let (place, id) = document.head.split_once(' ')?;
        let (path, name) = match place.rfind('/') {
            Some(end) => place.split_at_checked(end + 1)?,
            None => ("/", place),
        };
        Some(Self {
            name,
            path,
            id,
            description: document.description.trim(),
            document,
            compiled: OnceLock::new(),
        })
    }
}

/// The JSON document of a policy. It is generated on first use, because most are never needed.
pub struct Document {
    head: &'static str,
    description: &'static str,
    statements: &'static str,
    json: OnceLock<String>,
}

impl Document {
    fn of(policy: &'static str) -> Self {
        let (head, rest) = policy.split_once('\n').unwrap_or_default();
        let (description, statements) = rest.split_once('\n').unwrap_or_default();
        Self {
            head,
            description,
            statements,
            json: OnceLock::new(),
        }
    }
}

impl Deref for Document {
    type Target = str;

    fn deref(&self) -> &str {
        self.json
            .get_or_init(|| statements::to_json(self.statements).unwrap_or_default())
    }
}

/// Compares names case-insensitively, which is the order of listings.
fn compare(one: &str, other: &str) -> Ordering {
    folded(one).cmp(folded(other))
}

fn folded(name: &str) -> impl Iterator<Item = u8> {
    name.bytes().map(|byte| byte.to_ascii_lowercase())
}
