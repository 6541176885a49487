//! The credential report (IAM User Guide, "Generate credential reports for your AWS account").
//! It is computed when it is read, so it is never stale and every node can return it.

use strongroom_aws::iam::{
    DateType, GenerateCredentialReportResponse, GetCredentialReportResponse, ReportContentType,
    ReportFormatType, ReportStateType,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::time::iso8601;
use strongroom_base::csv;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::{root_arn, user_arn};
use strongroom_core::request::query;
use strongroom_core::storage::records::{AccessKeyRecord, Millis, UserRecord};
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_core::usage::credentials::CredentialUsageRecord;
use strongroom_core::{gathering, table};

use super::SERVICE;
use super::access_keys::keys_of_root;
use crate::queries::CredentialQueries;

const HEADER: &str = "user,arn,user_creation_time,password_enabled,password_last_used,\
    password_last_changed,password_next_rotation,mfa_active,access_key_1_active,\
    access_key_1_last_rotated,access_key_1_last_used_date,access_key_1_last_used_region,\
    access_key_1_last_used_service,access_key_2_active,access_key_2_last_rotated,\
    access_key_2_last_used_date,access_key_2_last_used_region,access_key_2_last_used_service,\
    cert_1_active,cert_1_last_rotated,cert_2_active,cert_2_last_rotated";
const NOT_APPLICABLE: &str = "N/A";

table! {
    "GenerateCredentialReport" query::<GenerateCredentialReport>, Account ["iam:GenerateCredentialReport"], Read;
    "GetCredentialReport" query::<GetCredentialReport>, Account ["iam:GetCredentialReport"], Read;
}

/// The long-term credentials of a user or the root.
pub struct Credentials {
    /// The ARN of their owner.
    pub arn: String,
    /// The access keys, oldest first.
    pub access_keys: Vec<Credential>,
    /// The signing certificates, oldest first.
    pub certificates: Vec<Credential>,
    owner_created: Millis,
}

/// An access key or a signing certificate.
pub struct Credential {
    /// Its ID.
    pub id: String,
    /// Whether its status is Active.
    pub is_active: bool,
    /// When it was created or uploaded.
    pub created: Millis,
    /// Its last use, which is recorded only for access keys.
    pub last_use: Option<CredentialUsageRecord>,
}

impl Credentials {
    /// Reads the credentials of `user`, or those of the caller's root for `None`.
    pub async fn read(call: &Call<'_>, user: Option<&UserRecord>) -> Result<Self, Failure> {
        let (records, account) = (&call.core.records, &call.caller.account);
        let partition = call.caller.partition();
        let (id, arn, owner_created, keys) = match user {
            Some(user @ UserRecord { entity, .. }) => (
                entity.id.as_str(),
                user_arn(partition, entity),
                entity.created,
                remaining_keys(call, user)?,
            ),
            None => {
                // Accounts of development servers are not stored.
                let created = records
                    .account(account)?
                    .map_or(Millis(0), |stored| stored.record.created);
                (
                    account.as_str(),
                    root_arn(partition, account),
                    created,
                    keys_of_root(call).await?,
                )
            }
        };
        let mut access_keys = Vec::new();
        for key in keys {
            access_keys.push(Credential {
                last_use: gathering::access_key_use(call.core, &key.id).await?,
                id: key.id,
                is_active: !key.inactive,
                created: key.created.unwrap_or(owner_created),
            });
        }
        let mut certificates: Vec<_> = records
            .signing_certificates(id)?
            .into_iter()
            .map(|stored| Credential {
                id: stored.record.id,
                is_active: !stored.record.inactive,
                created: stored.record.uploaded,
                last_use: None,
            })
            .collect();
        access_keys.sort_by_key(|key| key.created);
        certificates.sort_by_key(|certificate| certificate.created);
        Ok(Self {
            arn,
            access_keys,
            certificates,
            owner_created,
        })
    }
}

/// IAM API, GenerateCredentialReport.
struct GenerateCredentialReport;

impl Operation for GenerateCredentialReport {
    type Input = NoOutput;
    type Output = GenerateCredentialReportResponse;

    fn targets(_: &NoOutput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(_: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        Ok(GenerateCredentialReportResponse {
            state: Some(ReportStateType::Complete),
            description: None,
        })
    }
}

/// IAM API, GetCredentialReport.
struct GetCredentialReport;

impl Operation for GetCredentialReport {
    type Input = NoOutput;
    type Output = GetCredentialReportResponse;

    fn targets(_: &NoOutput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let call = request.call();
        let (records, account) = (&call.core.records, &call.caller.account);
        let mut users: Vec<UserRecord> =
            scan::all(|after, limit| records.list_entities(account, after, limit)).await?;
        users.sort_by_cached_key(|user| user.entity.name.to_lowercase());
        let mut lines = vec![HEADER.to_owned(), line(call, None).await?];
        for user in &users {
            aside().await;
            lines.push(line(call, Some(user)).await?);
        }
        Ok(GetCredentialReportResponse {
            // Clients split the report at line feeds, and expect none after the last row.
            content: Some(ReportContentType(lines.join("\n").into_bytes())),
            report_format: Some(ReportFormatType::Csv),
            generated_time: Some(DateType(request.env().clock.now())),
        })
    }
}

/// Skips keys that were deleted after `user` was listed.
fn remaining_keys(call: &Call<'_>, user: &UserRecord) -> Result<Vec<AccessKeyRecord>, Failure> {
    let mut keys = Vec::new();
    for id in &user.access_keys {
        keys.extend(
            call.core
                .records
                .access_key(id)?
                .map(|key| key.record.clone()),
        );
    }
    Ok(keys)
}

async fn line(call: &Call<'_>, user: Option<&UserRecord>) -> Result<String, Failure> {
    let credentials = Credentials::read(call, user).await?;
    let mut cells = vec![
        user.map_or("<root_account>", |user| &user.entity.name)
            .to_owned(),
        credentials.arn,
        date(Some(credentials.owner_created)),
    ];
    cells.extend(sign_in_cells(call, user)?);
    for key in [0, 1].map(|index| credentials.access_keys.get(index)) {
        let used = key.and_then(|key| key.last_use.as_ref());
        cells.extend(status_cells(key));
        cells.extend([
            date(used.map(|used| used.time)),
            used.map_or(NOT_APPLICABLE, |used| &used.region).to_owned(),
            used.map_or(NOT_APPLICABLE, |used| &used.service).to_owned(),
        ]);
    }
    for index in [0, 1] {
        cells.extend(status_cells(credentials.certificates.get(index)));
    }
    Ok(csv::verbatim_row(cells).trim_end().to_owned())
}

/// Returns the columns of the password and of MFA. No password is ever used or expires.
fn sign_in_cells(call: &Call<'_>, user: Option<&UserRecord>) -> Result<[String; 5], Failure> {
    let Some(UserRecord { entity, .. }) = user else {
        return Ok([
            "false",
            "no_information",
            NOT_APPLICABLE,
            "not_supported",
            "false",
        ]
        .map(String::from));
    };
    let records = &call.core.records;
    let changed = records
        .login_profile(&entity.id)?
        .map(|profile| profile.record.changed);
    let has_mfa = !records.list_held_mfa_devices(&entity.id, 1)?.is_empty();
    Ok([
        changed.is_some().to_string(),
        changed
            .map_or(NOT_APPLICABLE, |_| "no_information")
            .to_owned(),
        date(changed),
        NOT_APPLICABLE.to_owned(),
        has_mfa.to_string(),
    ])
}

fn status_cells(credential: Option<&Credential>) -> [String; 2] {
    [
        credential
            .is_some_and(|credential| credential.is_active)
            .to_string(),
        date(credential.map(|credential| credential.created)),
    ]
}

fn date(time: Option<Millis>) -> String {
    time.map_or_else(|| NOT_APPLICABLE.to_owned(), |time| iso8601(time.into()))
}
