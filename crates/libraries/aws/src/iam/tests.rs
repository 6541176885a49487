use strongroom_base::UnixMillis;

use super::*;
use crate::error::{QueryException, Refusal};
use crate::shape::{self, NoOutput, Shape, decode_json};
use crate::{query, xml};

fn read<S: Shape>(parameters: &str) -> Result<S, Refusal> {
    let form = query::parse(format!("Action=X&{parameters}").as_bytes()).unwrap();
    decode_json(&query::to_json(&form, S::MODEL)?).map_err(|error| refuse_input(&error))
}

fn check<S: Shape>(operation: &str, value: &S, result: &str) {
    let body = xml::reply(xml::IAM, operation, value, "1");
    let whole = format!(
        "<{operation}Response xmlns=\"https://iam.amazonaws.com/doc/2010-05-08/\">{result}\
         <ResponseMetadata><RequestId>1</RequestId></ResponseMetadata></{operation}Response>"
    );
    assert_eq!(body, whole);
}

#[test]
fn a_simulation_is_read() {
    let input: SimulateCustomPolicyRequest = read(
        "PolicyInputList.member.1=%7B%7D&ActionNames.member.1=kms:Encrypt\
         &ContextEntries.member.1.ContextKeyName=aws:username\
         &ContextEntries.member.1.ContextKeyValues.member.1=u\
         &ContextEntries.member.1.ContextKeyType=string&MaxItems=10",
    )
    .unwrap();
    let ContextEntryListType(entries) = input.context_entries.unwrap();
    assert_eq!(
        entries[0].context_key_name.as_ref().unwrap().as_str(),
        "aws:username"
    );
    assert_eq!(
        entries[0].context_key_type,
        Some(ContextKeyTypeEnum::String)
    );
    assert_eq!(input.max_items, Some(MaxItemsType(10)));
}

fn refused<S: Shape>(parameters: &str, text: &str) {
    let refusal = read::<S>(parameters).err().unwrap();
    let wanted = Refusal::new(QueryException::Validation, text);
    assert_eq!(refusal, wanted, "{parameters}");
}

#[test]
fn names_are_checked() {
    let names = "contain only alphanumeric characters and/or the following: +=,.@_-";
    for (member, parameters) in [
        ("userName", "UserName=a/b".to_owned()),
        ("userName", format!("UserName={}", "a/b".repeat(50))),
        ("newUserName", "UserName=a&NewUserName=%20".to_owned()),
    ] {
        let text = format!("The specified value for {member} is invalid. It must {names}");
        refused::<UpdateUserRequest>(&parameters, &text);
    }
    refused::<CreateUserRequest>(
        "UserName=a&Path=a",
        "The specified value for path is invalid. It must begin and end with / and contain only alphanumeric characters and/or / characters.",
    );
    refused::<ListUsersRequest>(
        "PathPrefix=a",
        "The specified value for pathPrefix is invalid. It must begin with the / character and contain only alphanumeric characters and/or / characters.",
    );
    refused::<PutUserPolicyRequest>(
        "UserName=a&PolicyName=a&PolicyDocument=%E2%82%AC",
        "The specified value for policyDocument is invalid. It must contain only printable ASCII characters.",
    );
    assert_eq!(
        read::<GetUserRequest>("Path=/"),
        Ok(GetUserRequest::default())
    );
}

#[test]
fn values_are_not_shown() {
    let long = format!("UserName={}&NewPath=/", "a".repeat(129));
    refused::<UpdateUserRequest>(
        &long,
        "1 validation error detected: Value at 'userName' failed to satisfy constraint: Member must have length less than or equal to 128",
    );
    refused::<GetUserRequest>(
        "UserName=",
        "1 validation error detected: Value at 'userName' failed to satisfy constraint: Member must have length greater than or equal to 1",
    );
    refused::<GetUserPolicyRequest>(
        "UserName=a/b",
        "1 validation error detected: Value at 'policyName' failed to satisfy constraint: Member must not be null",
    );
    refused::<ListUsersRequest>(
        "MaxItems=0",
        "1 validation error detected: Value at 'maxItems' failed to satisfy constraint: Member must have value greater than or equal to 1",
    );
    refused::<ListPoliciesRequest>(
        "Scope=Mine",
        "1 validation error detected: Value at 'scope' failed to satisfy constraint: Member must satisfy enum value set: [All, AWS, Local]",
    );
    refused::<TagUserRequest>(
        "UserName=a&Tags.member.1.Key=%21&Tags.member.1.Value=b",
        r"1 validation error detected: Value at 'tags.1.member.key' failed to satisfy constraint: Member must satisfy regular expression pattern: [\p{L}\p{Z}\p{N}_.:/=+\-@]+",
    );
}

/// What AWS answers with, although its model says otherwise.
#[test]
fn some_words_are_not_those_of_the_model() {
    let boundary = AttachedPermissionsBoundary {
        permissions_boundary_type: Some(
            PermissionsBoundaryAttachmentType::PermissionsBoundaryPolicy,
        ),
        permissions_boundary_arn: None,
    };
    check(
        "GetUser",
        &boundary,
        "<GetUserResult><PermissionsBoundaryType>Policy</PermissionsBoundaryType></GetUserResult>",
    );
    for source in PolicySourceType::ALL {
        let word = match source {
            PolicySourceType::Resource => "Resource Policy",
            _ => "IAM Policy",
        };
        assert_eq!(shape::encode(source), format!("\"{word}\"").into_bytes());
    }
}

#[test]
fn results_are_written() {
    let user = User {
        path: "/".into(),
        user_name: "u".into(),
        user_id: "AIDAX".into(),
        arn: "arn:aws:iam::111122223333:user/u".into(),
        create_date: DateType(UnixMillis(1_795_341_600_000)),
        password_last_used: None,
        permissions_boundary: None,
        tags: None,
    };
    check(
        "GetUser",
        &GetUserResponse { user },
        "<GetUserResult><User><Path>/</Path><UserName>u</UserName><UserId>AIDAX</UserId>\
         <Arn>arn:aws:iam::111122223333:user/u</Arn><CreateDate>2026-11-22T10:00:00Z</CreateDate>\
         </User></GetUserResult>",
    );
    let summary = [
        (SummaryKeyType::MfaDevices, SummaryValueType(0)),
        (SummaryKeyType::Users, SummaryValueType(2)),
    ];
    check(
        "GetAccountSummary",
        &GetAccountSummaryResponse {
            summary_map: Some(SummaryMapType(summary.into())),
        },
        "<GetAccountSummaryResult><SummaryMap><entry><key>Users</key><value>2</value></entry>\
         <entry><key>MFADevices</key><value>0</value></entry></SummaryMap></GetAccountSummaryResult>",
    );
    check(
        "UpdateRole",
        &UpdateRoleResponse {},
        "<UpdateRoleResult></UpdateRoleResult>",
    );
    check("DeleteUser", &NoOutput, "");
}
