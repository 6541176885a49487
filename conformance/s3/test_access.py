"""Who may read and write: policies of users and buckets, other accounts, and everybody."""

import json

import people
from buckets import Client, anonymous, client, encrypted_by, fresh_account, new_key, of, policy, read, refused

OPEN = dict.fromkeys(("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"), False)


def everybody(bucket: str, *actions: str) -> str:
    resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
    return policy({"Effect": "Allow", "Principal": "*", "Action": list(actions), "Resource": resources})


def test_a_public_object_opens_unless_it_takes_a_key(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="of s3", Body=b"for all")
    encrypted_by(s3, bucket, new_key(account))
    s3.put_object(Bucket=bucket, Key="of kms", Body=b"for some")
    refused(anonymous().get_object, 403, "AccessDenied", Bucket=bucket, Key="of s3")
    refused(s3.put_bucket_policy, 403, "AccessDenied", Bucket=bucket, Policy=everybody(bucket, "s3:GetObject"))
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=OPEN)
    s3.put_bucket_policy(Bucket=bucket, Policy=everybody(bucket, "s3:GetObject"))
    assert s3.get_bucket_policy_status(Bucket=bucket)["PolicyStatus"]["IsPublic"] is True
    assert read(anonymous(), bucket, "of s3") == b"for all"
    text = "Requests specifying Server Side Encryption with AWS KMS managed keys require AWS Signature Version 4\\."
    refused(anonymous().get_object, 400, "InvalidArgument", text, Bucket=bucket, Key="of kms")
    refused(anonymous().get_object, 403, "AccessDenied", Bucket=bucket, Key="missing")
    refused(anonymous().put_object, 403, "AccessDenied", Bucket=bucket, Key="x", Body=b"")
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=OPEN | {"RestrictPublicBuckets": True})
    refused(anonymous().get_object, 403, "AccessDenied", Bucket=bucket, Key="of s3")


def test_no_policy_lets_anonymous_callers_copy_or_start_uploads(s3: Client, bucket: str) -> None:
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=OPEN)
    s3.put_bucket_policy(Bucket=bucket, Policy=everybody(bucket, "s3:*"))
    nobody, target, source = anonymous(), {"Bucket": bucket, "Key": "new"}, f"{bucket}/old"
    nobody.put_object(Bucket=bucket, Key="old", Body=b"x")
    refused(nobody.create_multipart_upload, 403, "AccessDenied", "Anonymous users cannot initiate .*", **target)
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
    text = "Anonymous users cannot copy .*"
    refused(nobody.copy_object, 403, "AccessDenied", text, **target, CopySource=source)
    part = target | {"UploadId": s3.create_multipart_upload(**target)["UploadId"], "PartNumber": 1}
    refused(nobody.upload_part_copy, 403, "AccessDenied", text, **part, CopySource=source)
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["old"]
    nobody.upload_part(**part, Body=b"x")


def test_users_need_a_policy(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="a/1", Body=b"x")
    s3.put_object(Bucket=bucket, Key="b/1", Body=b"x")
    user = people.User(account)
    theirs = of(user.session)
    error = refused(theirs.get_object, 403, "AccessDenied", Bucket=bucket, Key="a/1")
    assert f'not authorized to perform: s3:GetObject on resource: "arn:aws:s3:::{bucket}/a/1"' in error["Message"]
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/a/*"}
    user.iam.put_user_policy(UserName=user.name, PolicyName="p", PolicyDocument=policy(statement))
    assert read(theirs, bucket, "a/1") == b"x"
    refused(theirs.get_object, 403, "AccessDenied", Bucket=bucket, Key="b/1")
    refused(theirs.get_object, 403, "AccessDenied", Bucket=bucket, Key="a/missing")
    listing = {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": f"arn:aws:s3:::{bucket}"}
    within = listing | {"Condition": {"StringLike": {"s3:prefix": "a/*"}}}
    user.iam.put_user_policy(UserName=user.name, PolicyName="p", PolicyDocument=policy(statement, within))
    assert theirs.list_objects_v2(Bucket=bucket, Prefix="a/")["KeyCount"] == 1
    refused(theirs.list_objects_v2, 403, "AccessDenied", Bucket=bucket)
    user.iam.put_user_policy(UserName=user.name, PolicyName="p", PolicyDocument=policy(statement, listing))
    refused(theirs.get_object, 404, "NoSuchKey", Bucket=bucket, Key="a/missing")


def test_a_bucket_policy_decides_with_the_users_own(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    user = people.User(account)
    objects = f"arn:aws:s3:::{bucket}/*"
    allow = {"Effect": "Allow", "Principal": {"AWS": user.arn}, "Action": "s3:GetObject", "Resource": objects}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(allow))
    assert json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"] == [allow]
    assert read(of(user.session), bucket, "k") == b"x"
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": objects}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(allow, deny))
    refused(of(user.session).get_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    refused(s3.get_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    s3.delete_bucket_policy(Bucket=bucket)
    refused(of(user.session).get_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    refused(s3.get_bucket_policy, 404, "NoSuchBucketPolicy", Bucket=bucket)


def test_other_accounts_need_both_sides(s3: Client, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    stranger = fresh_account()
    refused(client(stranger).get_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    user = people.User(stranger)
    objects = f"arn:aws:s3:::{bucket}/*"
    allow = {"Effect": "Allow", "Principal": {"AWS": stranger}, "Action": "s3:GetObject", "Resource": objects}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(allow))
    assert read(client(stranger), bucket, "k") == b"x"
    refused(of(user.session).get_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    user.iam.put_user_policy(
        UserName=user.name,
        PolicyName="p",
        PolicyDocument=json.dumps(people.allowing("s3:GetObject")),
    )
    assert read(of(user.session), bucket, "k") == b"x"
    refused(client(stranger).create_bucket, 409, "BucketAlreadyExists", Bucket=bucket)


def test_a_policy_may_ask_for_encryption(s3: Client, account: str, bucket: str) -> None:
    key = new_key(account)
    unless = {"StringNotEquals": {"s3:x-amz-server-side-encryption": "aws:kms"}}
    deny = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:PutObject",
        "Resource": f"arn:aws:s3:::{bucket}/*",
        "Condition": unless,
    }
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(deny))
    refused(s3.put_object, 403, "AccessDenied", Bucket=bucket, Key="k", Body=b"x")
    s3.put_object(Bucket=bucket, Key="k", Body=b"x", ServerSideEncryption="aws:kms", SSEKMSKeyId=key)


def test_copies_and_lists_of_keys_need_each_right(s3: Client, account: str, bucket: str) -> None:
    for name in ("a", "b"):
        s3.put_object(Bucket=bucket, Key=name, Body=b"x")
    user = people.User(account)
    arn = f"arn:aws:s3:::{bucket}"
    write = {"Effect": "Allow", "Action": ["s3:PutObject", "s3:DeleteObject"], "Resource": [f"{arn}/a", f"{arn}/copy"]}
    user.iam.put_user_policy(UserName=user.name, PolicyName="p", PolicyDocument=policy(write))
    theirs = of(user.session)
    refused(
        theirs.copy_object, 403, "AccessDenied", Bucket=bucket, Key="copy", CopySource={"Bucket": bucket, "Key": "b"}
    )
    done = theirs.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a"}, {"Key": "b"}]})
    assert [entry["Key"] for entry in done["Deleted"]] == ["a"]
    assert [(entry["Key"], entry["Code"]) for entry in done["Errors"]] == [("b", "AccessDenied")]
    assert read(s3, bucket, "b") == b"x"


def test_tags_of_a_bucket_decide_once_abac_is_enabled(s3: Client, account: str, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "team", "Value": "shop"}]})
    user = people.User(account)
    theirs = of(user.session)
    of_shop = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}
    for key in ("aws:ResourceTag/team", "s3:BucketTag/team"):
        s3.put_bucket_abac(Bucket=bucket, AbacStatus={"Status": "Disabled"})
        condition = {"Condition": {"StringEquals": {key: "shop"}}}
        user.iam.put_user_policy(UserName=user.name, PolicyName="p", PolicyDocument=policy(of_shop | condition))
        refused(theirs.get_object, 403, "AccessDenied", Bucket=bucket, Key="k")
        s3.put_bucket_abac(Bucket=bucket, AbacStatus={"Status": "Enabled"})
        assert read(theirs, bucket, "k") == b"x"
    assert s3.get_bucket_abac(Bucket=bucket)["AbacStatus"] == {"Status": "Enabled"}
    refused(s3.delete_bucket_tagging, 400, "InvalidRequest", Bucket=bucket)
