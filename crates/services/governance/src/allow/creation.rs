//! AddPrincipal: creates a user, group or role.

use strongroom_aws::strongroom::{AddPrincipalRequest, AddPrincipalResponse, HolderType};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;

use super::holder::{Holder, step};
use super::iam::{Iam, with_remark};
use super::{invalid, is_on, trust};
use crate::question::text_list;

const ADMINISTRATOR_POLICY: &str = "arn:aws:iam::aws:policy/AdministratorAccess";

pub(crate) struct AddPrincipal;

impl Operation for AddPrincipal {
    type Input = AddPrincipalRequest;
    type Output = AddPrincipalResponse;

    fn targets(_: &AddPrincipalRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<AddPrincipalResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (iam, kind, name) = (Iam::new(call)?, input.kind, input.name.as_str());
        let groups = input
            .groups
            .as_ref()
            .map(|groups| groups.0.as_slice())
            .unwrap_or_default();
        let creation = match (kind, &input.trust, groups) {
            (HolderType::Role, Some(trust), []) => step(
                kind,
                name,
                "CreateRole",
                &[("AssumeRolePolicyDocument", &trust::document(call, trust)?)],
            ),
            (HolderType::User, None, _) | (HolderType::Group, None, []) => {
                step(kind, name, "Create{}", &[])
            }
            _ => {
                return Err(invalid(
                    "A role needs Trust, which no other type takes. Only a user takes Groups.",
                ));
            }
        };
        let _guard = iam.lock().await;
        let mut steps = Vec::new();
        for group in groups {
            let group = Holder::find(&iam, &[HolderType::Group], group.as_str()).await?;
            group.require(&iam, "iam:AddUserToGroup")?;
            group.note_permissions(call);
            steps.push(group.step("AddUserToGroup", &[("UserName", name)]));
        }
        if is_on(input.is_administrator) {
            steps.push(step(
                kind,
                name,
                "Attach{}Policy",
                &[("PolicyArn", ADMINISTRATOR_POLICY)],
            ));
        }
        iam.run(&creation).await?;
        let remark = format!(
            "The {} was created, but is incomplete. Remove it, and add it again.",
            kind.as_str()
        );
        for step in &steps {
            iam.run(step)
                .await
                .map_err(|failure| with_remark(failure, &remark))?;
        }
        let holder = Holder::find(&iam, &[kind], name).await?;
        Ok(AddPrincipalResponse {
            arn: holder.arn().into(),
            trusts: text_list(trust::describe(call, &holder)?),
        })
    }
}
