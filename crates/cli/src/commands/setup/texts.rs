//! The configuration, `admin.env` and the summary.

use std::net::SocketAddr;
use std::path::Path;

use strongroom_base::Secret;
use strongroom_core::key_process::secret_memory;
use strongroom_server::server::tls_review::CA_FILE;

use super::plan::{
    CHAIN_FILE, KEY_FILE, ORIGINAL_FILE, Plan, UNIT_BACKUP_FOLDER, UNPRIVILEGED_PORT_MIN,
    WEBHOOK_FILE, WEBHOOK_TOKEN_FILE,
};
use super::store::{ADMINISTRATOR, Account};
use crate::admin_env::{ADMIN_FILE, CONFIG_FILE};
use crate::config::secret_source::UNSEAL_FILE;
use crate::custodians::Custodians;
use crate::local_ca::CA_KEY_FILE;
use crate::operator::{command, quoted};
use crate::settings_file::{Ca, SettingsFile};

/// Returns the configuration. It has only complete tables, so that more can be appended.
pub(super) fn configuration(plan: &Plan, account: &Account) -> String {
    let path = |path: &Path| {
        let relative = path.strip_prefix(&plan.layout.folder).ok();
        let relative = relative.filter(|it| it.file_name().is_some());
        literal(relative.unwrap_or(path))
    };
    let (data, backups) = (path(&plan.layout.data), path(&plan.backups));
    let (listen, console, metrics) = (plan.listen, plan.console, plan.metrics);
    let account = account.id;
    let mut text = format!(
        r#"# Written by `strongroom setup`. docs/reference/configuration.md lists every setting.
data = {data}
listen = "{listen}"
# New CloudHSM clusters with the mode FIPS refuse the mechanisms that AWS refuses in that mode.
# systemd-cryptenroll and decryption with GnuPG need a cluster with the mode NON_FIPS.
enforce_fips_mode = true

[tls]
certificate = "{CHAIN_FILE}"
key = "{KEY_FILE}"

[console]
listen = "{console}"
# The accounts that may open the page Status.
status_accounts = ["{account}"]

# Plain HTTP without authentication.
[metrics]
listen = "{metrics}"

[backup]
folder = {backups}
interval = "1d"
keep = 7
# Copies each change to the folder as it happens. While the folder is unusable, new keys and
# secret values are refused.
journal = "required"

[audit]
max_age = "400d"
"#
    );
    if plan.layout.is_packaged {
        text.push_str(
            "\n# The socket of the S3 gateway (strongroom-s3.service).\n\
             [[service]]\nprincipal = \"s3.amazonaws.com\"\nsocket = \"s3.sock\"\n",
        );
    }
    if let Some(webhook) = &plan.webhook {
        let body = &webhook.body;
        let token = match webhook.token {
            Some(_) => format!("token_file = \"{WEBHOOK_TOKEN_FILE}\"\n"),
            None => String::new(),
        };
        text.push_str(&format!(
            r#"
[[webhook]]
topic = "arn:aws:sns:us-east-1:{account}:operators"
url_file = "{WEBHOOK_FILE}"
{token}{body}scope = "server"
conditions = true
events = ["default"]
"#
        ));
    }
    if plan.auto_unseal {
        text.push_str(&format!("\n[seal]\nfile = \"{UNSEAL_FILE}\"\n"));
    }
    if let Some(device) = &plan.tpm {
        text.push_str(&format!("\n[seal.tpm]\ndevice = {}\n", literal(device)));
    }
    text
}

pub(super) fn admin_env(plan: &Plan, account: &Account, has_ca: bool) -> Secret<String> {
    let ca = plan.layout.folder.join(CA_FILE);
    let settings = SettingsFile {
        endpoint: &url(plan, plan.listen),
        region: "us-east-1",
        ca: if has_ca { Ca::File(&ca) } else { Ca::System },
        access_key_id: &account.access_key_id,
        secret_access_key: account.secret_access_key.expose(),
    };
    let title = format!(
        "# administrator {ADMINISTRATOR} of account {}\n",
        account.id
    );
    Secret::new(title + settings.script().expose())
}

pub(super) fn summary(plan: &Plan, account: &Account, custodians: Option<&Custodians>) -> String {
    let file = |name: &str| quoted(&plan.layout.folder.join(name));
    let mut lines = vec![
        format!("\nCreated {}.", file(CONFIG_FILE)),
        format!("  API      {}", url(plan, plan.listen)),
        format!("  Console  {}", url(plan, plan.console)),
        format!("  Metrics  http://{}/metrics", plan.metrics),
        format!("  Data     {}", plan.layout.data.display()),
        format!("  Account  {}, with the user {ADMINISTRATOR}", account.id),
    ];
    if plan.layout.is_packaged {
        lines.push(format!("The packaged file is now {ORIGINAL_FILE}."));
    }
    let secret = match plan.has_shares {
        true => "the shares: with too few",
        false => "the passphrase: without it",
    };
    lines.extend([
        "\nKeep these safe, on other machines:".to_owned(),
        format!("- {secret}, all keys are lost, even if you have a backup"),
        format!(
            "- the daily backups and the journal in {}",
            quoted(&plan.backups)
        ),
        format!("- {}, the administrator's credentials", file(ADMIN_FILE)),
        format!(
            "- {} and the TLS files beside it, which no backup contains",
            file(CONFIG_FILE)
        ),
    ]);
    if plan.creates_certificate {
        let key = file(CA_KEY_FILE);
        lines.push(format!(
            "Leave {key} in place: the certificate renews itself with it."
        ));
    }
    if plan.auto_unseal {
        let copy = file(UNSEAL_FILE);
        lines.push(format!(
            "Never store {copy} with the backups: it opens them."
        ));
    }
    if plan.layout.shares_disk(&plan.backups) {
        lines.push(
            "\nWarning: the backups are on the same disk as the data, so all keys are lost with it.\n\
             The server reports backup_shares_disk until [backup] names a folder on another disk."
                .to_owned(),
        );
    }
    if let Some(cause) = secret_memory::unavailability() {
        lines.push(format!(
            "\nWarning: root can read the server's keys in memory: {cause}."
        ));
    }
    lines.extend(custodians.map(|it| format!("\n{}", it.handover(&plan.layout.folder).trim_end())));
    lines.extend(next_steps(plan, custodians));
    lines.push(format!(". {}\n", file(ADMIN_FILE)));
    lines.join("\n")
}

fn next_steps(plan: &Plan, custodians: Option<&Custodians>) -> Vec<String> {
    let (layout, mut lines) = (&plan.layout, Vec::new());
    let config = layout.folder.join(CONFIG_FILE);
    if layout.is_packaged {
        let settings = unit_settings(plan);
        if !settings.is_empty() {
            lines.push("\nRun `systemctl edit strongroom`, and add:\n[Service]".to_owned());
            lines.extend(settings);
        }
        lines.push("\nNext, run:".to_owned());
        if plan.tpm.is_some() {
            // The drop-in names this group, and systemd starts no unit whose group is missing.
            let groups = std::fs::read_to_string("/etc/group").unwrap_or_default();
            if !groups.lines().any(|line| line.starts_with("tss:")) {
                lines.push("apt install tpm-udev".to_owned());
            }
            lines.push(
                "install -D -m 644 /usr/share/strongroom/strongroom-tpm.conf \
                 /etc/systemd/system/strongroom.service.d/tpm.conf"
                    .to_owned(),
            );
            lines.push("systemctl daemon-reload".to_owned());
        }
        lines.push("systemctl enable --now strongroom".to_owned());
    } else {
        lines.push(match layout.owner.uid() {
            Some(uid) => format!("\nNext, start the server as user {uid}, and use another shell:"),
            None => "\nNext, start the server, and use another shell:".to_owned(),
        });
        lines.push(command("serve", &config));
    }
    if let Some(custodians) = custodians {
        lines.push(custodians.first_steps(&config));
        lines.push("\nFinally, run:".to_owned());
    } else if !plan.auto_unseal && plan.tpm.is_none() {
        lines.push(command("unseal", &config));
    }
    lines.extend(
        plan.webhook
            .as_ref()
            .map(|_| command("webhook test", &config)),
    );
    lines
}

/// Returns what the packaged unit lacks for this plan.
fn unit_settings(plan: &Plan) -> Vec<String> {
    let mut settings = Vec::new();
    let backups = &plan.backups;
    if *backups != plan.layout.default_backups() && !backups.starts_with(UNIT_BACKUP_FOLDER) {
        // systemd.exec(5): with the hyphen, a missing disk does not stop the unit.
        let path = format!("-{}", backups.display()).replace('%', "%%");
        settings.push(format!("ReadWritePaths={}", quoted(path.as_ref())));
    }
    let addresses = [plan.listen, plan.console, plan.metrics];
    if addresses.iter().any(|it| it.port() < UNPRIVILEGED_PORT_MIN) {
        settings.push("CapabilityBoundingSet=CAP_NET_BIND_SERVICE".to_owned());
        settings.push("AmbientCapabilities=CAP_NET_BIND_SERVICE".to_owned());
    }
    settings
}

fn url(plan: &Plan, address: SocketAddr) -> String {
    let (host, port) = (&plan.host, address.port());
    match host.contains(':') {
        true => format!("https://[{host}]:{port}"),
        false => format!("https://{host}:{port}"),
    }
}

/// Returns `path` as a TOML string.
fn literal(path: &Path) -> String {
    toml::Value::String(path.display().to_string()).to_string()
}
