//! `strongroom setup`: takes a new machine to a server with TLS, backups and an administrator.
//!
//! Everything that can be checked is checked before a secret is asked for. Files and data are
//! drafted under other names, and get their own only when all of them are complete.

mod arguments;
mod certificate;
mod plan;
mod questions;
mod staging;
mod store;
mod texts;

use std::path::Path;

use strongroom_backup::schedule::FolderTarget;
use strongroom_base::Env;
use strongroom_base::id::AccountId;
use strongroom_key_protocol::slot::FIRST_SLOT;

use crate::admin_env::{ADMIN_FILE, CONFIG_FILE};
use crate::config::secret_source::UNSEAL_FILE;
use crate::custodians::Custodians;
use crate::{BoxError, data_folder, output, server, terminal};
use plan::{Layout, PACKAGE_FOLDER, Plan, WEBHOOK_FILE, WEBHOOK_TOKEN_FILE};
use staging::{Access, Staging};
use store::{Seal, TpmSlot};

pub(crate) use arguments::Arguments;

const TPM_BEFORE_CUSTODIANS: &str = "with --tpm, the server would serve although nobody has shown \
     that the custodians can decrypt their shares; omit it, and once they have unsealed the server, \
     run `strongroom slot add tpm --tpm`";

pub(crate) fn run(mut arguments: Arguments) -> Result<(), BoxError> {
    server::forbid_dumps()?;
    if arguments.tpm && !arguments.share_to.is_empty() {
        return Err(TPM_BEFORE_CUSTODIANS.into());
    }
    let is_interactive = questions::are_wanted(&arguments);
    let folder = match arguments.folder.take() {
        Some(folder) => folder,
        None if Path::new(PACKAGE_FOLDER).join(CONFIG_FILE).exists() => PACKAGE_FOLDER.into(),
        None if is_interactive => questions::folder()?,
        None => return Err("pass --folder DIR, the folder for the configuration and data".into()),
    };
    let folder = plan::absolute(&folder)?;
    let mut staging = Staging::lock(&folder)?;
    if staging.finish_interrupted()? {
        return Ok(());
    }
    let custodians = Custodians::parse(FIRST_SLOT, &arguments.share_to, arguments.threshold)?;
    let layout = Layout::find(folder)?;
    for (name, _) in custodians.iter().flat_map(Custodians::files) {
        staging.require_free(&name)?;
    }
    staging.begin(&layout)?;
    if is_interactive {
        questions::ask(&mut arguments, &layout)?;
    }
    let plan = Plan::new(&arguments, layout)?;
    let summary = draft(&arguments, &plan, custodians.as_ref(), &mut staging)?;
    staging.finish(&plan.layout, summary)
}

/// Drafts the files and the data folder, and returns the summary to print once they are in place.
fn draft(
    arguments: &Arguments,
    plan: &Plan,
    custodians: Option<&Custodians>,
    staging: &mut Staging,
) -> Result<String, BoxError> {
    let (env, layout) = (Env::system(), &plan.layout);
    let has_ca = certificate::draft(arguments, plan, staging, &env)?;
    data_folder::warn_of_history(&FolderTarget::new(plan.backups.clone()));
    staging.make_backup_folder(&plan.backups, layout.owner)?;
    let pcrs = arguments.pcrs.unwrap_or_default();
    let tpm = plan.tpm.as_ref().map(|it| TpmSlot::seal(it, pcrs, &env));
    let tpm = tpm.transpose()?;
    let seal = match custodians {
        Some(custodians) => Seal::Custodians(custodians),
        None => seal(arguments)?,
    };
    if let (true, Seal::Passphrase(passphrase)) = (plan.auto_unseal, &seal) {
        let access = Access::ServerReadOnly(layout.owner);
        staging.write(UNSEAL_FILE, passphrase.expose(), access)?;
    }
    if let Some(url) = &arguments.webhook {
        staging.write(
            WEBHOOK_FILE,
            url.trim(),
            Access::ServerReadOnly(layout.owner),
        )?;
    }
    if let Some(token) = plan
        .webhook
        .as_ref()
        .and_then(|webhook| webhook.token.as_ref())
    {
        let access = Access::ServerReadOnly(layout.owner);
        staging.write(WEBHOOK_TOKEN_FILE, token.expose(), access)?;
    }
    let id = match arguments.account {
        Some(id) => id,
        None => random_account(&env)?,
    };
    let data = staging::draft_of(&layout.data);
    let masking = &arguments.masking;
    let create = || server::block_on(store::create(&data, &seal, tpm.as_ref(), id, masking));
    let (account, shares) = layout.owner.run(create)?;
    // The one rename that commits the data folder commits these files too.
    for share in &shares {
        staging.write(&share.file_name, &share.text, Access::Public)?;
    }
    let settings = texts::admin_env(plan, &account, has_ca);
    staging.write(ADMIN_FILE, settings.expose(), Access::Caller)?;
    let configuration = texts::configuration(plan, &account);
    staging.write(CONFIG_FILE, &configuration, Access::Public)?;
    Ok(texts::summary(plan, &account, custodians))
}

fn seal(arguments: &Arguments) -> Result<Seal<'static>, BoxError> {
    let Some((count, threshold)) = arguments.shares.zip(arguments.threshold) else {
        let prompt = "Passphrase that will unseal the server";
        let passphrase = terminal::new_passphrase(prompt, arguments.secret_file.as_deref())?;
        return Ok(Seal::Passphrase(passphrase));
    };
    if threshold > count {
        return Err("--threshold must not exceed --shares".into());
    }
    if output::is_discarded() {
        return Err(
            "standard output is discarded, so the shares that unseal the server would be lost; \
             print them to a terminal or a file"
                .into(),
        );
    }
    Ok(Seal::Shares { threshold, count })
}

fn random_account(env: &Env) -> Result<AccountId, &'static str> {
    let number = u64::from_be_bytes(env.random_bytes()) % 1_000_000_000_000;
    strongroom_base::input::account_id(&format!("{number:012}"))
}
