//! Parses and formats Amazon Resource Names (ARNs) without loss.

use std::fmt;
use std::str::FromStr;

/// The longest ARN accepted, in bytes (KMS API, KeyIdType and the principal types: 2,048).
pub const ARN_BYTES_MAX: usize = 2048;

/// The error for text that is not a valid ARN.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidArn;

/// `arn:partition:service:region:account:resource`. Region and account may be empty; the resource may
/// contain further colons and slashes. Valid by construction.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Arn {
    partition: Box<str>,
    service: Box<str>,
    region: Box<str>,
    account: Box<str>,
    resource: Box<str>,
}

impl Arn {
    /// Builds an ARN from its parts. Fails if parsing the result would not return the same parts.
    pub fn new(
        partition: &str,
        service: &str,
        region: &str,
        account: &str,
        resource: &str,
    ) -> Result<Self, InvalidArn> {
        let parts = ArnParts {
            partition,
            service,
            region,
            account,
            resource,
        };
        parts.validated().map(Self::from_parts)
    }

    fn from_parts(parts: ArnParts<'_>) -> Self {
        Self {
            partition: parts.partition.into(),
            service: parts.service.into(),
            region: parts.region.into(),
            account: parts.account.into(),
            resource: parts.resource.into(),
        }
    }

    /// The partition: `aws`, `aws-cn`, `aws-us-gov`.
    pub fn partition(&self) -> &str {
        &self.partition
    }

    /// The service: `kms`, `iam`, `sts`.
    pub fn service(&self) -> &str {
        &self.service
    }

    /// The Region, empty for global services.
    pub fn region(&self) -> &str {
        &self.region
    }

    /// The account, empty for resources that belong to none.
    pub fn account(&self) -> &str {
        &self.account
    }

    /// Everything after the fifth colon: `key/…`, `alias/…`, `root`, `user/…`.
    pub fn resource(&self) -> &str {
        &self.resource
    }
}

impl FromStr for Arn {
    type Err = InvalidArn;

    fn from_str(text: &str) -> Result<Self, InvalidArn> {
        ArnParts::parse(text).map(Self::from_parts)
    }
}

/// The fields of an [`Arn`], borrowed from its text.
#[derive(Clone, Copy, Debug)]
pub struct ArnParts<'a> {
    /// The partition, such as `aws` or `aws-cn`.
    pub partition: &'a str,
    /// The service, such as `kms`.
    pub service: &'a str,
    /// The Region, empty for global services.
    pub region: &'a str,
    /// The account, empty for resources that belong to none.
    pub account: &'a str,
    /// Everything after the fifth colon.
    pub resource: &'a str,
}

impl<'a> ArnParts<'a> {
    /// Parses the same texts as [`Arn`], without allocating.
    pub fn parse(text: &'a str) -> Result<Self, InvalidArn> {
        let mut fields = text.strip_prefix("arn:").ok_or(InvalidArn)?.splitn(5, ':');
        let mut next = || fields.next().ok_or(InvalidArn);
        let parts = Self {
            partition: next()?,
            service: next()?,
            region: next()?,
            account: next()?,
            resource: next()?,
        };
        parts.validated()
    }

    fn validated(self) -> Result<Self, InvalidArn> {
        let heads = [self.partition, self.service, self.region, self.account];
        let split_again = heads.iter().any(|head| head.contains(':'));
        let required_missing = [self.partition, self.service, self.resource].contains(&"");
        let length = heads.iter().map(|head| head.len()).sum::<usize>() + self.resource.len() + 8;
        let control = heads.into_iter().chain([self.resource]).any(has_control);
        if split_again || required_missing || control || length > ARN_BYTES_MAX {
            return Err(InvalidArn);
        }
        Ok(self)
    }
}

impl fmt::Display for Arn {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            partition,
            service,
            region,
            account,
            resource,
        } = self;
        write!(
            out,
            "arn:{partition}:{service}:{region}:{account}:{resource}"
        )
    }
}

fn has_control(text: &str) -> bool {
    // The check deliberately has no early exit, so that the compiler can vectorize it.
    let is_printable = |all, byte| all & matches!(byte, b' '..=b'~');
    !text.bytes().fold(true, is_printable) && text.chars().any(char::is_control)
}

#[cfg(test)]
mod tests;
