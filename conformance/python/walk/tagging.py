"""Test data for the Resource Groups Tagging API."""

from functools import cached_property

from .engine import Account, Case, Changes, Fails, Service, Value, reading


class Tags(Account):
    service = "resourcegroupstaggingapi"

    @cached_property
    def key(self) -> Value:
        """Creates a key and three secrets, with more than 100 tags in all."""
        for name in "abc":
            tags = [{"Key": f"tag{number}", "Value": name} for number in range(40)]
            self.connect("secretsmanager").create_secret(Name=name, Tags=tags)
        return self.connect("kms").create_key(Tags=[{"TagKey": "team", "TagValue": "a"}])["KeyMetadata"]["Arn"]


SERVICE = Service(
    Tags,
    values={
        "Key": "team",
        "TagFilters": [{"Key": "tag1"}],
        "ResourceARNList": ["$key"],
        "Tags": {"stage": "prod"},
        "TagKeys": ["team"],
    },
    variants={
        "ExcludeCompliantResources": Changes(True, IncludeComplianceDetails=True),
        "IncludeComplianceDetails": True,
        "Key": "team",
        "GetTagValues.Key": "tag1",
        "PaginationToken": Fails("wrong"),
        "ResourceARNList": ["$key"],
        "TagResources.ResourceARNList": Fails(["key"]),
        "UntagResources.ResourceARNList": Fails(["key"]),
        "ResourceTypeFilters": ["kms:key"],
        "ResourcesPerPage": 1,
        "TagKeys": ["absent"],
        "Tags": {"stage": "test"},
        "TagsPerPage": 100,
        "Values": ["a"],
    },
    cases={name: Case("key") for name in ("GetResources", "GetTagKeys", "GetTagValues")},
    observe=reading("GetResources", ResourceTypeFilters=["kms"]),
)
