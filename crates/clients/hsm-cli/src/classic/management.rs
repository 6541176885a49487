//! The commands of `cloudhsm_mgmt_util`. Their arguments are positional.

use strongroom_key_protocol::application as api;

use super::context::{self, Context, call_as_owner, confirm, per_server};
use super::options::Options;
use super::shell::{Command, LOGIN, Tool};
use super::status::Outcome;
use super::users::{self, Directory, succeeded};
use super::{attributes, find};

pub(super) static TOOL: Tool = Tool {
    prompt: "aws-cloudhsm>",
    commands: &[
        command(LOGIN, "ROLE NAME PASSWORD", users::log_in_by_position),
        command("logoutHSM", "", log_out),
        command("listUsers", "", list_users),
        command("createUser", "ROLE NAME PASSWORD", users::create),
        command("deleteUser", "ROLE NAME", users::delete),
        command("changePswd", "ROLE NAME PASSWORD", users::change_password),
        command("shareKey", "HANDLE USER_ID SHARE", share_key),
        command("getKeyInfo", "HANDLE", key_info),
        command("findAllKeys", "USER_ID HASH [FILE]", find::all_keys),
        command("getAttribute", "HANDLE ATTRIBUTE [FILE]", get_attribute),
        command("setAttribute", "HANDLE ATTRIBUTE VALUE", set_attribute),
        command("listAttributes", "", attributes::list),
        // Every connection is encrypted end to end.
        command("enable_e2e", "", |context, _| {
            succeeded(context, "enable_e2e")
        }),
    ],
    replacements: &[
        (
            &["getHSMInfo", "info"],
            "use `strongroom cloudhsm cluster hsm-info`",
        ),
        (
            &["syncKey"],
            "the HSMs of a cluster synchronize themselves; for a clone, use `strongroom cloudhsm key replicate`",
        ),
        (
            &["syncUser"],
            "the HSMs of a cluster synchronize themselves; for a clone, use `strongroom cloudhsm user replicate`",
        ),
        (
            &["server"],
            "each command applies to all HSMs of the cluster",
        ),
        (&["getCert"], "use `aws cloudhsmv2 describe-clusters`"),
        (
            &["registerQuorumPubKey", "registerMofnPubKey"],
            "use `strongroom cloudhsm user change-quorum`",
        ),
        (
            &[
                "getToken",
                "approveToken",
                "listTokens",
                "delToken",
                "getMValue",
                "setMValue",
            ],
            "use `strongroom cloudhsm quorum token-sign`",
        ),
    ],
};

const fn command(
    name: &'static str,
    usage: &'static str,
    run: fn(&mut Context, &Options<'_>) -> Outcome,
) -> Command {
    Command {
        name,
        usage,
        function: None,
        run,
    }
}

fn log_out(context: &mut Context, _: &Options<'_>) -> Outcome {
    users::log_out(context)?;
    succeeded(context, "logoutHSM")
}

fn list_users(context: &mut Context, _: &Options<'_>) -> Outcome {
    let table = users::table(context)?;
    Ok(per_server(context.servers()?, |server| {
        format!("Users on {server}:\n{table}")
    }))
}

fn share_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    confirm()?;
    let (key, id) = (options.number("HANDLE")?, options.number("USER_ID")?);
    let shares = options.flag("SHARE")?;
    let connection = context.session.crypto_user()?;
    let directory = Directory::read(connection)?;
    let name = directory.name(id)?.as_bytes();
    match shares {
        true => call_as_owner(connection, key, &api::ShareKey { key, name })?,
        false => call_as_owner(connection, key, &api::UnshareKey { key, name })?,
    }
    succeeded(context, "shareKey")
}

fn key_info(context: &mut Context, options: &Options<'_>) -> Outcome {
    let info = find::key_info(context, options.number("HANDLE")?)?;
    Ok(per_server(context.servers()?, |server| {
        format!("Key Info on {server}:\n\n{info}")
    }))
}

fn get_attribute(context: &mut Context, options: &Options<'_>) -> Outcome {
    let (handle, attribute) = (options.number("HANDLE")?, options.number("ATTRIBUTE")?);
    let key = context::key(context.session.crypto_user()?, handle)?;
    let values = attributes::format(&key, attribute, attributes::WIDE)?;
    let text = per_server(context.servers()?, |server| {
        format!("Attribute Value on {server}:\n{values}")
    });
    if !options.has("FILE") {
        return Ok(text);
    }
    context::write_file(options.path("FILE")?, text.as_bytes())?;
    succeeded(context, "getAttribute")
}

fn set_attribute(context: &mut Context, options: &Options<'_>) -> Outcome {
    confirm()?;
    attributes::set(context, options)?;
    succeeded(context, "setAttribute")
}
