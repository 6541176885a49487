//! Certificate policies (RFC 5280 §6.1), for a verifier that accepts any policy. Such a verifier
//! only asks whether the policy tree is empty, so only its deepest level is kept.

use std::collections::BTreeSet;

use der::Decode;
use der::asn1::AnyRef;
use der::oid::AssociatedOid;
use x509_cert::ext::pkix::{
    CertificatePolicies, InhibitAnyPolicy, PolicyConstraints, PolicyMappings,
};
use x509_cert::name::Name;

use super::Link;
use crate::extensions::identified_elements;

/// The encoded identifier 2.5.29.32.0.
const ANY_POLICY: &[u8] = &[0x55, 0x1d, 0x20, 0];

/// The policy state of §6.1.2. Each counter is a number of certificates.
pub(super) struct Policies<'c> {
    /// The union of the expected policy sets of the deepest nodes.
    expected: BTreeSet<&'c [u8]>,
    explicit_policy: u32,
    /// The CA whose constraint set `explicit_policy`.
    required_by: Option<&'c Name>,
    policy_mapping: u32,
    inhibit_any_policy: u32,
}

impl<'c> Policies<'c> {
    pub(super) fn new() -> Self {
        Self {
            expected: BTreeSet::from([ANY_POLICY]),
            explicit_policy: u32::MAX,
            required_by: None,
            policy_mapping: u32::MAX,
            inhibit_any_policy: u32::MAX,
        }
    }

    /// Processes a CA below the root. Fails if no certificate that it issues could be valid.
    pub(super) fn add_authority(&mut self, link: Link<'c>) -> Result<(), String> {
        let allows_any = self.inhibit_any_policy > 0 || link.is_self_issued();
        let valid = self.valid(link, allows_any)?;
        self.expected = self.mapped(link, &valid)?;
        // §6.1.4 (h) to (j).
        let constraints = link.get::<PolicyConstraints>()?;
        let constraints = constraints.as_ref();
        let step = u32::from(!link.is_self_issued());
        let advance = |counter: &mut u32, limit: Option<u32>| {
            *counter = counter.saturating_sub(step).min(limit.unwrap_or(u32::MAX));
        };
        let required = constraints.and_then(|it| it.require_explicit_policy);
        advance(&mut self.explicit_policy, required);
        if required == Some(self.explicit_policy) {
            self.required_by = Some(link.subject);
        }
        advance(
            &mut self.policy_mapping,
            constraints.and_then(|it| it.inhibit_policy_mapping),
        );
        advance(
            &mut self.inhibit_any_policy,
            link.get()?.map(|InhibitAnyPolicy(limit)| limit),
        );
        match self.requirer() {
            Some(requirer) if self.expected.is_empty() => Err(format!(
                "The policy constraint of {requirer} requires a certificate policy that the whole \
                 chain has, and {} has none. Give it a policy of its issuer.",
                link.subject
            )),
            _ => Ok(()),
        }
    }

    pub(super) fn check_end_entity(&self, link: Link<'c>) -> Result<(), String> {
        let Some(requirer) = self.requirer() else {
            return Ok(());
        };
        match self.valid(link, self.inhibit_any_policy > 0)?.is_empty() {
            true => Err(format!(
                "The policy constraint of {requirer} requires a certificate policy that the whole \
                 chain has. Pass one to IssueCertificate, with a passthrough template."
            )),
            false => Ok(()),
        }
    }

    /// Returns the CA that requires a valid policy of an end entity that is next (§6.1.5 (a), (g)).
    fn requirer(&self) -> Option<&'c Name> {
        self.required_by.filter(|_| self.explicit_policy <= 1)
    }

    /// Returns the valid policies of the next level (§6.1.3 (d), (e)).
    fn valid(&self, link: Link<'c>, allows_any: bool) -> Result<BTreeSet<&'c [u8]>, String> {
        let listed = link.value(CertificatePolicies::OID)?;
        let mut valid = BTreeSet::new();
        let mut has_any = false;
        for (policy, _) in listed.and_then(identified_elements).unwrap_or_default() {
            if policy == ANY_POLICY {
                has_any = true;
            } else if self.expected.contains(policy) || self.expected.contains(ANY_POLICY) {
                valid.insert(policy);
            }
        }
        if has_any && allows_any {
            valid.extend(&self.expected);
        }
        Ok(valid)
    }

    /// Returns the policies that are expected after the mappings of `link` (§6.1.4 (a), (b)).
    fn mapped(
        &self,
        link: Link<'c>,
        valid: &BTreeSet<&'c [u8]>,
    ) -> Result<BTreeSet<&'c [u8]>, String> {
        let mut expected = valid.clone();
        let Some(der) = link.value(PolicyMappings::OID)? else {
            return Ok(expected);
        };
        let malformed = || link.malformed(PolicyMappings::OID);
        let mut targets = Vec::new();
        for (from, rest) in identified_elements(der).ok_or_else(malformed)? {
            let to = AnyRef::from_der(rest).map_err(|_| malformed())?.value();
            if from == ANY_POLICY || to == ANY_POLICY {
                return Err(format!(
                    "{} maps a policy to or from anyPolicy. Remove that mapping.",
                    link.subject
                ));
            }
            expected.remove(from);
            if self.policy_mapping > 0 && (valid.contains(from) || valid.contains(ANY_POLICY)) {
                targets.push(to);
            }
        }
        expected.extend(targets);
        Ok(expected)
    }
}
