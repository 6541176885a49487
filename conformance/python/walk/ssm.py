"""Test data for Parameter Store."""

from functools import cached_property

from parameter_clients import put, tag_list, tags_of

from .engine import Account, Case, Changes, Fails, Service, Value


class Parameters(Account):
    service = "ssm"

    @cached_property
    def key(self) -> Value:
        return self.connect("kms").create_key()["KeyMetadata"]["Arn"]

    @cached_property
    def name(self) -> str:
        for name in ("/a/b", "/a/bc", "/a/b/c"):
            put(self.client, name, Tags=tag_list(a="1", b="1"))
        self.client.label_parameter_version(Name="/a/b", Labels=["live"])
        put(self.client, "/a/b", "second")
        return "/a/b"

    def state(self, *_: object) -> object:
        names = [found["Name"] for found in self.client.describe_parameters()["Parameters"]]
        history = self.client.get_parameter_history
        return {
            name: (history(Name=name, WithDecryption=True)["Parameters"], tags_of(self.client, name)) for name in names
        }


SERVICE = Service(
    Parameters,
    values={
        "Filters": [{"Key": "Type", "Values": ["SecureString"]}],
        "Labels": ["live"],
        "Name": "$name",
        "Names": ["$name"],
        "ParameterFilters": [{"Key": "KeyId", "Option": "BeginsWith", "Values": ["alias/"]}],
        "ParameterVersion": 1,
        "Path": "/a",
        "ResourceId": "$name",
        "ResourceType": "Parameter",
        "TagKeys": ["a"],
        "Tags": tag_list(c="1"),
        "Value": "1",
    },
    variants={
        "AllowedPattern": Fails("[a-z]"),
        "DataType": Fails("aws:ec2:image"),
        "Description": "other",
        "Filters.Key": "Name",
        "KeyId": "$key",
        "Labels": ["other"],
        "MaxResults": 1,
        "Name": "/a/bc",
        "Names": ["/a/bc"],
        "NextToken": Fails("wrong"),
        "Option": "Equals",
        "Overwrite": Fails(False, Name="$name", Overwrite=True),
        "ParameterFilters.Key": Changes("KeyId", ParameterFilters=[{"Key": "Type", "Values": ["SecureString"]}]),
        "ParameterVersion": Fails(3),
        "Path": "/a/b",
        "Policies": Fails('[{"Type": "Expiration"}]'),
        "Recursive": True,
        "ResourceId": Fails("absent"),
        "ResourceType": Fails("Document"),
        "Shared": Fails(True),
        "TagKeys": ["b"],
        "Tags.Key": "other",
        "Tier": "Advanced",
        "Type": "String",
        "Value": "2",
        "Values": ["String"],
        "WithDecryption": True,
    },
    cases={
        "DescribeParameters": Case("name"),
        "GetParametersByPath": Case("name"),
        "PutParameter": Case(vary={"Name": "other"}, Name="new", Type="SecureString"),
    },
    observe=Parameters.state,
)
