//! The commands of `key_mgmt_util`. Their options have one dash, and come in any order.

use strongroom_key_protocol::application as api;

use super::context::{self, Context, call_as_owner};
use super::options::Options;
use super::shell::{Command, LOGIN, Tool};
use super::status::{Failure, Outcome, Status};
use super::{attributes, find, generate, signatures, transfer, users, wrapping};

/// Appends the options of every command that creates a secret or private key.
macro_rules! creating {
    ($usage:literal) => {
        concat!(
            $usage,
            " [-id ID] [-sess] [-nex] [-u USER_IDS] [-m_value QUORUM] [-min_srv COUNT] [-timeout SECONDS]"
        )
    };
}

#[rustfmt::skip]
pub(super) static TOOL: Tool = Tool {
    prompt: "Command:  ",
    commands: &[
        command(LOGIN, "Cfm3LoginHSM", users::log_in_by_option, "-u ROLE -s NAME [-p PASSWORD] [-hpswd]"),
        command("logoutHSM", "Cfm3LogoutHSM", log_out, ""),
        command("listUsers", "Cfm3ListUsers", |context, _| users::table(context), ""),
        command("genSymKey", "Cfm3GenerateSymmetricKey", generate::secret_key, creating!("-t TYPE -s BYTES -l LABEL")),
        command("genRSAKeyPair", "Cfm3GenerateKeyPair", generate::rsa_pair, creating!("-m BITS -e 65537 -l LABEL")),
        command("genECCKeyPair", "Cfm3GenerateKeyPair", generate::ec_pair, creating!("-i CURVE -l LABEL")),
        command("findKey", "Cfm3FindKey", find::keys,
            "[-c CLASS] [-t TYPE] [-l LABEL] [-id ID] [-sess 0|1] [-u USER_IDS] [-m MODULUS_FILE] [-kcv VALUE]"),
        command("findSingleKey", "Cfm3FindKey", find_single_key, "-k HANDLE"),
        command("getKeyInfo", "Cfm3GetKey", |context, options| find::key_info(context, options.number("-k")?), "-k HANDLE"),
        command("getAttribute", "Cfm3GetAttribute", get_attribute, "-o HANDLE -a ATTRIBUTE -out FILE"),
        command("setAttribute", "Cfm3SetAttribute", attributes::keep_session_key, "-o HANDLE -a 1"),
        command("deleteKey", "Cfm3DeleteKey", delete_key, "-k HANDLE"),
        command("sign", "Cfm3Sign", signatures::sign, "-f FILE -k HANDLE -m MECHANISM -out FILE"),
        command("verify", "Cfm3Verify", signatures::verify, "-f FILE -s FILE -k HANDLE -m MECHANISM"),
        command("wrapKey", "Cfm3WrapKey", wrapping::wrap,
            "-k HANDLE -w HANDLE -out FILE [-m MECHANISM] [-t HASH] [-aad FILE] [-noheader]"),
        command("unWrapKey", "Cfm3UnWrapKey", wrapping::unwrap,
            creating!("-f FILE -w HANDLE [-m MECHANISM] [-t HASH] [-aad FILE] [-noheader] [-l LABEL] [-kc CLASS] [-kt TYPE]")),
        command("exportPubKey", "Cfm3ExportPubKey", transfer::export_public_key, "-k HANDLE -out FILE"),
        command("importPubKey", "Cfm3CreatePublicKey", transfer::import_public_key,
            "-l LABEL -f FILE [-id ID] [-sess] [-min_srv COUNT] [-timeout SECONDS]"),
        command("exSymKey", "Cfm3UnWrapHostKey", transfer::export_secret_key, "-k HANDLE -w HANDLE -out FILE [-m 4]"),
        command("imSymKey", "Cfm3UnWrapKey", transfer::import_secret_key, creating!("-f FILE -w HANDLE -t TYPE -l LABEL")),
        command("exportPrivateKey", "Cfm3UnWrapHostKey", transfer::export_private_key, "-k HANDLE -w HANDLE -out FILE [-m 4]"),
        command("getCaviumPrivKey", "getCaviumPrivKey", transfer::export_reference, "-k HANDLE -out FILE"),
        command("importPrivateKey", "Cfm3UnWrapKey", transfer::import_private_key, creating!("-l LABEL -f FILE -w HANDLE")),
        command("aesWrapUnwrap", "Cfm3WrapHostKey", transfer::wrap_or_unwrap_file, "-m 1|0 -f FILE -w HANDLE -out FILE"),
        Command { name: "listAttributes", usage: "", function: None, run: attributes::list },
        Command { name: "Error2String", usage: "-r CODE", function: None, run: error_text },
    ],
    replacements: &[
        (&["IsValidKeyHandlefile"], "a reference to a private key begins with -----BEGIN PKCS#11 PROVIDER URI-----"),
        (&["getCert"], "use `aws cloudhsmv2 describe-clusters`"),
        (&["genDSAKeyPair"], "use genECCKeyPair or genRSAKeyPair"),
        (&["genPBEKey"], "derive the key with `openssl kdf`, and use imSymKey"),
        (&["extractMaskedObject", "insertMaskedObject"], "use `strongroom cloudhsm key replicate`"),
        (&["registerQuorumPubKey"], "use `strongroom cloudhsm user change-quorum`"),
        (&["getToken", "approveToken", "listTokens", "delToken"], "use `strongroom cloudhsm quorum token-sign`"),
    ],
};

const fn command(
    name: &'static str,
    function: &'static str,
    run: fn(&mut Context, &Options<'_>) -> Outcome,
    usage: &'static str,
) -> Command {
    Command {
        name,
        usage,
        function: Some(function),
        run,
    }
}

fn log_out(context: &mut Context, _: &Options<'_>) -> Outcome {
    users::log_out(context)?;
    Ok(String::new())
}

fn find_single_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    context::key(context.session.crypto_user()?, options.number("-k")?)?;
    Ok(String::new())
}

fn get_attribute(context: &mut Context, options: &Options<'_>) -> Outcome {
    let key = context::key(context.session.crypto_user()?, options.number("-o")?)?;
    let text = attributes::format(&key, options.number("-a")?, attributes::NARROW)?;
    let path = options.path("-out")?;
    context::write_file(path, text.as_bytes())?;
    Ok(format!("\tAttribute dumped into {} file\n", path.display()))
}

fn delete_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    let connection = context.session.crypto_user()?;
    let object = context::key(connection, options.number("-k")?)?.handle;
    call_as_owner(connection, object, &api::DestroyObject { object })?;
    Ok(String::new())
}

fn error_text(_: &mut Context, options: &Options<'_>) -> Outcome {
    let code = options.number("-r")?;
    let status = Status::ALL
        .into_iter()
        .find(|status| *status as u64 == code);
    let status = status.ok_or_else(|| Failure::new("This tool never returns that code"))?;
    Ok(format!(
        "\n\tError Code {code:x} maps to {}\n\n",
        status.text()
    ))
}
