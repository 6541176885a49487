//! The parameters that depend on a KMS key. Each version stays under the key that encrypted it.
//!
//! ssm:DescribeParameters also reveals the keys of earlier versions here. The action that lists
//! those returns their values too, which an auditor must not need.

use strongroom_core::dependents::moving::Remedy;
use strongroom_core::dependents::{Dependent, Kind, Search};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::KeySpec;

use crate::queries;
use crate::re_encryption::transfer;
use crate::records::ParameterRecord;

pub(crate) const PARAMETERS: Kind = Kind {
    id: "parameter",
    title: "Parameters",
    consequence: "Values that are encrypted under this key can no longer be read, nor can a \
                  decrypted history that includes one.",
    can_use: |key| key.record.spec == KeySpec::SymmetricDefault,
    find: |search| Box::pin(search.scan(queries::PARAMETERS, "ssm:DescribeParameters", visit)),
    remedy: Remedy {
        redirect: None,
        transfer: Some(|step| Box::pin(transfer(step))),
        next_step: "Remove the cause of each failure, and repeat the replacement.",
    },
};

fn visit(search: &mut Search<'_>, parameter: ParameterRecord) -> Result<(), Failure> {
    for (key_arn, numbers) in &parameter.keys {
        let note = if numbers.contains(&parameter.latest.number) {
            None
        } else if parameter
            .labels
            .values()
            .any(|number| numbers.contains(number))
        {
            Some("would lose a version")
        } else {
            Some("would lose a version without labels")
        };
        let dependent = Dependent {
            account: parameter.name.account,
            name: parameter.shown_name(),
            arn: parameter.name.arn(),
            // A client can read any kept version by its number.
            is_live: true,
            note: note.map(str::to_owned),
        };
        search.add(key_arn, dependent);
    }
    Ok(())
}
