//! The actions that the caller lacks, so that a client can offer only the calls that would work.
//!
//! An action is denied unless a direct call of this session, from this address and at this time,
//! would be allowed with some input. Asking is no attempt, and records no denial.

use std::collections::BTreeMap;

use strongroom_aws::strongroom::{ActionList, AssetType, HolderType};
use strongroom_core::access::authorize::{Keys, Requester};
use strongroom_core::access::needs::KeyNeed;
use strongroom_core::call::Call;
use strongroom_core::catalog::Row;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::identity::iam_arn;
use strongroom_core::operation::{AuditClass, Op, ResourceKind};
use strongroom_core::threads::aside::aside;
use strongroom_policy::{ArnParts, Case, Context, ResourcePolicy, Values, matches_pattern};

use super::resources::{Basis, Candidate, candidates, entity_name};
use crate::access::directory::can_assume;
use crate::access::evaluator::{Evaluator, Sight};
use crate::access::level::{Level, Period, owned};
use crate::access::subject::Subject;
use crate::allow::given::Given;
use crate::allow::iam::{Iam, PARTITION};
use crate::allow::rights::SHARE;
use crate::allow::{auditor, holder, invalid};
use crate::describe_cluster_status::is_account_listed;
use crate::explain::Resource;
use crate::list_hsm_keys;
use crate::permissions::SIMULATE;

/// A decision takes microseconds, so several share one turn.
const ACTIONS_PER_TURN: usize = 32;
const ASSUME_ROLE: &str = "sts:AssumeRole";
const LIST_ALARMS: &str = "cloudwatch:DescribeAlarms";
/// The actions that concern the whole account, although their operations can also name a resource.
const ALSO_ON_ACCOUNT: [&str; 10] = [
    LIST_ALARMS,
    "iam:ListGroups",
    "iam:ListOpenIDConnectProviders",
    "iam:ListRoles",
    "iam:ListUsers",
    "strongroom:AllowAccess",
    "strongroom:ExplainAccess",
    auditor::REVIEW,
    "strongroom:ListPrincipals",
    "strongroom:RevokeAccess",
];
/// The actions on the resources of another service than their own, each after that service.
const ACROSS_SERVICES: [(&str, &str); 6] = [
    ("acm-pca", "strongroom:ListIssuedCertificates"),
    ("cloudhsm", list_hsm_keys::ACTION),
    ("iam", ASSUME_ROLE),
    ("kms", SHARE),
    ("secretsmanager", SHARE),
    ("ssm", SHARE),
];
/// Other reads have no condition keys of their own.
const READS_WITH_CONDITION_KEYS: [&str; 4] = [
    "iam:GetRole",
    "kms:GetParametersForImport",
    "secretsmanager:GetSecretValue",
    "ssm:GetParametersByPath",
];

/// Answers the questions of one call.
pub(super) struct OwnActions<'a> {
    here: Standpoint<'a>,
    /// IAM decides in one Region, whichever was called.
    in_iam: Standpoint<'a>,
    iam: &'a Iam<'a>,
    given: &'a [Given],
    actions: BTreeMap<&'static str, Action>,
    evaluator: Evaluator<'a>,
    now: Period,
}

/// The caller as a service sees it.
struct Standpoint<'s> {
    call: &'s Call<'s>,
    requester: Requester<'s>,
    subject: Subject,
}

#[derive(Clone, Copy)]
struct Action {
    name: &'static str,
    /// The operation of the same name, or else the first that needs the action.
    op: &'static Op,
}

impl<'a> OwnActions<'a> {
    pub(super) fn new(iam: &'a Iam<'a>, given: &'a [Given]) -> Result<Self, Failure> {
        let (call, mut actions) = (iam.call, BTreeMap::new());
        for Row { op, .. } in call.core.catalog.rows() {
            for &name in op.actions {
                if name.rsplit(':').next() == Some(op.name) || !actions.contains_key(name) {
                    actions.insert(name, Action { name, op });
                }
            }
        }
        let now = [call.core.access_time().seconds(); 2];
        Ok(Self {
            here: Standpoint::of(call)?,
            in_iam: Standpoint::of(&iam.home)?,
            iam,
            given,
            actions,
            evaluator: Evaluator::new(call, Sight::All)?.during(now),
            now,
        })
    }

    /// Returns those of `asked` that are denied on `resource`, which is an ARN, or `*` for the
    /// account. Without `asked`, it examines every action on such a resource.
    pub(super) async fn denied(
        &mut self,
        resource: &str,
        asked: Option<&ActionList>,
    ) -> Result<Vec<String>, Failure> {
        let arn = (resource != "*").then(|| ArnParts::parse(resource));
        let arn = arn.transpose();
        let arn = arn.map_err(|_| invalid("A Resource must be an ARN, or * for the account."))?;
        let is_relevant = |action: &&Action| match &arn {
            Some(arn) => action.applies_to(arn) && !action.is_on_account(),
            None => action.is_on_account(),
        };
        let names: Vec<&str> = match asked {
            Some(asked) => asked.0.iter().map(|name| name.as_str()).collect(),
            None => {
                let relevant = self.actions.values().filter(is_relevant);
                relevant.map(|action| action.name).collect()
            }
        };
        let mut denied = Vec::new();
        for (index, name) in names.into_iter().enumerate() {
            if index.is_multiple_of(ACTIONS_PER_TURN) {
                aside().await;
            }
            let is_allowed = match (self.actions.get(name).copied(), &arn) {
                (Some(action), _) if self.is_withheld(action.name) => false,
                (Some(action), Some(arn)) if action.applies_to(arn) => {
                    skip_damage(self.has_on(action, (resource, arn)).await)? == Some(true)
                }
                (Some(action), _) if action.is_on_account() => self.has_on_account(action).await?,
                _ => false,
            };
            if !is_allowed {
                denied.push(name.to_owned());
            }
        }
        Ok(denied)
    }

    /// Returns whether the calls with `action` fail even if a policy allows that action.
    fn is_withheld(&self, action: &str) -> bool {
        let Standpoint { call, subject, .. } = &self.here;
        let can_change_policies = |verb: &str| {
            let actions = ["User", "Group", "Role"].map(|kind| format!("iam:{verb}{kind}Policy"));
            actions.iter().any(|action| subject.could_have(action))
        };
        // Neither IAM nor this service serves these actions to such a session.
        let is_unserved = call.caller.is_user_session()
            && (action.starts_with("iam:") || action.starts_with("strongroom:"));
        is_unserved
            || match action {
                "secretsmanager:RotateSecret" => !subject.could_have("lambda:InvokeFunction"),
                "strongroom:AllowAccess"
                | "strongroom:ExplainAccess"
                | "strongroom:RevokeAccess"
                    if !subject.could_have(SIMULATE) =>
                {
                    true
                }
                "strongroom:AllowAccess" => !can_change_policies("Put"),
                "strongroom:RevokeAccess" => {
                    !["Put", "Delete"].into_iter().any(can_change_policies)
                }
                "strongroom:DescribeClusterStatus" => !is_account_listed(call),
                _ => false,
            }
    }

    async fn has_on_account(&mut self, action: Action) -> Result<bool, Failure> {
        let (region, account) = (&self.here.call.region, self.here.call.caller.account);
        let mut kinds = HolderType::ALL.iter();
        let arn = match kinds.find(|kind| holder::list_action(**kind) == action.name) {
            Some(kind) => iam_arn(PARTITION, &account, &format!("{}/", kind.as_str())),
            None if action.name == LIST_ALARMS => {
                let partition = region.partition();
                format!("arn:{partition}:cloudwatch:{region}:{account}:alarm:*")
            }
            None => "*".to_owned(),
        };
        let has_action = self
            .has(action, &Candidate::named(arn, Basis::Name))
            .await?;
        Ok(has_action
            || action.name == auditor::REVIEW && auditor::applies(self.iam, AssetType::Key)?)
    }

    async fn has_on(
        &mut self,
        action: Action,
        (text, arn): (&str, &ArnParts<'_>),
    ) -> Result<bool, Failure> {
        let Standpoint { call, subject, .. } = self.standpoint(action);
        let is_own = arn.account == call.caller.account.as_str();
        if action.name == ASSUME_ROLE {
            let role = call.core.records.role(&entity_name(call, arn.resource))?;
            let role = role.filter(|_| is_own && arn.resource.starts_with("role/"));
            return role.map_or(Ok(false), |role| can_assume(call, subject, &role));
        }
        if arn.service == "kms" && !is_own && !action.op.resource.reaches_other_accounts() {
            return Ok(false);
        }
        for candidate in candidates(call, subject, (text, arn), action.name)? {
            // Only a permission from `allow` makes an owner.
            let is_owned = |given: &Given| {
                given.is_share()
                    && matches_pattern(&given.permission.pattern, candidate.resource.arn())
            };
            if (action.name != SHARE || self.given.iter().any(is_owned))
                && self.has(action, &candidate).await?
                && self.has_key(action, &candidate).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether a call with `action` is allowed without input, or else with some.
    async fn has(&mut self, action: Action, candidate: &Candidate) -> Result<bool, Failure> {
        let (name, resource) = (action.name, candidate.resource.for_action(action.name));
        // The field itself is borrowed, because the evaluator changes meanwhile.
        let standpoint = match action.is_of_iam() {
            true => &self.in_iam,
            false => &self.here,
        };
        if standpoint.allows(name, &resource)? {
            return Ok(true);
        }
        let has_any_tags = candidate.basis == Basis::NameWithAnyTags;
        if !action.has_condition_keys() && !has_any_tags {
            return Ok(false);
        }
        let stated = |key: &str| {
            let is_open = action.can_set(key) || has_any_tags && key.contains("resourcetag/");
            let values = standpoint.values(name, &resource, key);
            values.filter(|values| !(is_open && matches!(values, Values::Absent)))
        };
        let subject = &standpoint.subject;
        let is_own = resource.arn().split(':').nth(4) == Some(subject.account.as_str());
        let level = match &resource {
            Resource::Own(arn, _) => {
                let (place, now) = ((arn.as_str(), subject.account), self.now);
                subject.with_case(place, ResourcePolicy::None, |case| {
                    let case = Case {
                        action: name,
                        ..case
                    };
                    Level::of(&case, &[], now, &stated)
                })?
            }
            // The conditions in the policies of other accounts are not the caller's to learn.
            Resource::Key(..) | Resource::Secret(_) if is_own => {
                let rules = self.evaluator.rules(&resource).await?;
                let level = self.evaluator.permission(subject, &rules, name, &stated);
                level.await?
            }
            _ => Level::Never,
        };
        Ok(level != Level::Never)
    }

    /// Returns false if `action` needs a KMS key for the current value, which the caller may not use.
    async fn has_key(&mut self, action: Action, candidate: &Candidate) -> Result<bool, Failure> {
        let (resource, Standpoint { call, subject, .. }) = (&candidate.resource, &self.here);
        // The history lists the versions without decrypting them.
        if candidate.basis != Basis::Record || action.name == "ssm:GetParameterHistory" {
            return Ok(true);
        }
        let Some(mut need) = resource.key_need(call.core, action.name)? else {
            return Ok(true);
        };
        need.versions.truncate(1);
        let need = KeyNeed {
            returns_ciphertext: false,
            is_key_chosen: false,
            ..need
        };
        let level = self.evaluator.key_use(subject, resource.service(), &need);
        Ok(level.await? != Level::Never)
    }

    fn standpoint(&self, action: Action) -> &Standpoint<'a> {
        match action.is_of_iam() {
            true => &self.in_iam,
            false => &self.here,
        }
    }
}

impl<'s> Standpoint<'s> {
    fn of(call: &'s Call<'s>) -> Result<Self, Failure> {
        let requester = Requester::of_call(call)?;
        let subject = Subject::of(call, &requester.caller)?;
        Ok(Self {
            call,
            requester,
            subject,
        })
    }

    /// Decides as for a real call without input.
    fn allows(&self, action: &str, resource: &Resource) -> Result<bool, Failure> {
        let fill = |keys: &mut Keys<'_>| resource.condition_keys(keys);
        let (decision, _) = resource.decide(&self.requester, action, &fill)?;
        Ok(decision.is_allowed())
    }

    /// Returns the values that a condition key has in that call.
    fn values(&self, action: &str, resource: &Resource, key: &str) -> Option<Values<'static>> {
        let fill = |keys: &mut Keys<'_>| resource.condition_keys(keys);
        let context = self
            .requester
            .context(action, &resource.resource_ref(), &fill);
        context.values(key).ok().map(owned)
    }
}

impl Action {
    fn is_of_iam(self) -> bool {
        self.name.starts_with("iam:")
    }

    fn is_on_account(self) -> bool {
        matches!(self.op.resource, ResourceKind::Account) || ALSO_ON_ACCOUNT.contains(&self.name)
    }

    fn applies_to(self, arn: &ArnParts<'_>) -> bool {
        let is_of_service = self.name.split(':').next() == Some(arn.service);
        is_of_service && !matches!(self.op.resource, ResourceKind::Account)
            || ACROSS_SERVICES.contains(&(arn.service, self.name))
    }

    fn has_condition_keys(self) -> bool {
        self.op.audit != AuditClass::Read || READS_WITH_CONDITION_KEYS.contains(&self.name)
    }

    /// Returns whether the input of a call could set a condition key.
    fn can_set(self, key: &str) -> bool {
        if key.starts_with("kms:encryptioncontext") || key == "kms:requestalias" {
            return self.op.audit == AuditClass::Cryptographic || self.name == "kms:CreateGrant";
        }
        let is_of_tags = key == "aws:tagkeys" || key.starts_with("aws:requesttag/");
        let is_of_service = key.split(':').next() == self.name.split(':').next()
            && !key.contains(":resource")
            && key != "kms:viaservice";
        self.has_condition_keys() && (is_of_tags || is_of_service)
    }
}
