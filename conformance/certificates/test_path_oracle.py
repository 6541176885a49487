"""On random chains, a CA imports and issues exactly what OpenSSL accepts. STRONGROOM_SEEDS sets the number of seeds."""

import os
from collections import Counter
from collections.abc import Callable
from ipaddress import ip_address, ip_network
from pathlib import Path
from random import Random

import pytest
from authorities import Authority, new_key
from botocore.exceptions import ClientError
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import ExtensionOID, NameOID
from dev_server import Client
from external_authority import Extensions, External, openssl_error, subordinate

SEEDS = range(int(os.environ.get("STRONGROOM_SEEDS", "1")))
CHAINS, LEAVES = 60, 5
ANY_POLICY = x509.ObjectIdentifier("2.5.29.32.0")
POLICIES = [x509.ObjectIdentifier(f"1.2.3.{number}") for number in (1, 2, 3)]
NETWORKS = ["0.0.0.0/0", "10.0.0.0/8", "10.1.0.0/17", "10.1.2.3/32", "::/0", "2001:db8::/32"]
ADDRESSES = ["10.1.2.3", "10.1.128.1", "10.2.0.1", "192.0.2.1", "2001:db8::1", "::ffff:10.1.2.3"]
DIRECTORIES = ["O=Example", "O=EXAMPLE", "OU=A B,O=Example", "OU=a  b,O=Example", "O=Other", "O=Example,OU=A B"]

Policies = x509.CertificatePolicies
Draw = Callable[[Random], Extensions]


def host(random: Random) -> str:
    labels = [random.choice(["a", "b", "ab", "A"]) for _ in range(random.choice([0, 1, 1, 2]))]
    return ".".join([*labels, random.choice(["example", "example", "Example", "anexample"])])


def unchecked_form(random: Random) -> x509.GeneralName:
    kind = random.choice(POLICIES[:2])
    return random.choice([x509.RegisteredID(kind), x509.OtherName(kind, b"\x0c\x01a")])


def subtree(random: Random) -> x509.GeneralName:
    domain = random.choice(["", "."]) + host(random)
    return random.choice(
        [
            x509.DNSName(domain),
            x509.DNSName(random.choice([domain, "example", ""])),
            x509.RFC822Name._init_without_validation(random.choice([domain, f"me@{host(random)}"])),
            x509.UniformResourceIdentifier(domain),
            x509.IPAddress(ip_network(random.choice(NETWORKS))),
            x509.DirectoryName(x509.Name.from_rfc4514_string(random.choice(DIRECTORIES))),
            unchecked_form(random),
        ]
    )


def alternative_name(random: Random) -> x509.GeneralName:
    uri = f"https://{host(random)}{random.choice(['', '/', ':8443/a.example'])}"
    return random.choice(
        [
            x509.DNSName(host(random)),
            x509.DNSName(f"*.{host(random)}"),
            x509.RFC822Name(f"{random.choice(['me', 'Me', 'you'])}@{host(random)}"),
            x509.UniformResourceIdentifier(random.choice([uri, uri, uri, "urn:example:a"])),
            x509.IPAddress(ip_address(random.choice(ADDRESSES))),
            x509.DirectoryName(x509.Name.from_rfc4514_string(random.choice(DIRECTORIES))),
            unchecked_form(random),
        ]
    )


def subject(random: Random, common_name: str) -> x509.Name:
    attributes = [*x509.Name.from_rfc4514_string(random.choice(DIRECTORIES))]
    attributes.append(x509.NameAttribute(NameOID.COMMON_NAME, common_name))
    if random.random() < 0.2:
        attributes.append(x509.NameAttribute(NameOID.EMAIL_ADDRESS, f"me@{host(random)}"))
    return x509.Name(attributes)


def names(random: Random) -> Extensions:
    listed = [alternative_name(random) for _ in range(random.choice([0, 1, 1, 2]))]
    return (x509.SubjectAlternativeName(listed),) if listed else ()


def name_constraints(random: Random) -> Extensions:
    permitted, excluded = ([subtree(random) for _ in range(random.randrange(4))] or None for _ in range(2))
    constraints = (x509.NameConstraints(permitted, excluded),) if permitted or excluded else ()
    return constraints + (names(random) if random.random() < 0.3 else ())


def policies(random: Random) -> Extensions:
    listed = random.sample([*POLICIES, ANY_POLICY], random.choice([0, 1, 2, 2, 3]))
    return (x509.CertificatePolicies([x509.PolicyInformation(it, None) for it in listed]),) if listed else ()


def mappings(random: Random) -> Extensions:
    # The library cannot encode mappings: each is a sequence of two of POLICIES.
    pairs = [f"300a06032a03{random.randint(1, 3):02}06032a03{random.randint(1, 3):02}" for _ in range(2)]
    optional = [
        x509.PolicyConstraints(random.randrange(4), random.choice([None, 0, 1])),
        x509.UnrecognizedExtension(ExtensionOID.POLICY_MAPPINGS, bytes.fromhex("3018" + "".join(pairs))),
    ]
    return policies(random) + tuple(it for it in optional if random.random() < 0.5)


def inhibitions(random: Random) -> Extensions:
    """No CA has both anyPolicy and mappings: OpenSSL would map from it although it is inhibited (RFC 5280 §6.1.4)."""
    drawn = mappings(random)
    if any(policy.policy_identifier == ANY_POLICY for it in drawn if isinstance(it, Policies) for policy in it):
        drawn = tuple(it for it in drawn if it.oid != ExtensionOID.POLICY_MAPPINGS)
    return drawn + ((x509.InhibitAnyPolicy(random.randrange(3)),) if random.random() < 0.5 else ())


def covers_an_excluded_host(path: list[x509.Certificate]) -> bool:
    """OpenSSL compares a wildcard as text. Go and Chrome also reject one that matches an excluded host."""
    values = [it.value for certificate in path[1:] for it in certificate.extensions]
    excluded = [name for it in values if isinstance(it, x509.NameConstraints) for name in it.excluded_subtrees or []]
    hosts = [it.value.lower() for it in excluded if isinstance(it, x509.DNSName) and not it.value.startswith(".")]
    own = [name for it in path[0].extensions if isinstance(it.value, x509.SubjectAlternativeName) for name in it.value]
    return any(x509.DNSName(f"*.{it.partition('.')[2]}") in map(lowercase, own) for it in hosts)


def lowercase(name: x509.GeneralName) -> x509.GeneralName:
    return x509.DNSName(name.value.lower()) if isinstance(name, x509.DNSName) else name


class Trial:
    """Compares the decisions of a CA with those of OpenSSL on twins of its certificates, whose keys the test has."""

    def __init__(self, pca: Client, folder: Path, random: Random, of_authority: Draw, of_leaf: Draw) -> None:
        self.pca, self.folder, self.random, self.of_authority, self.of_leaf = pca, folder, random, of_authority, of_leaf
        self.outcomes: Counter[str] = Counter()

    def run(self) -> None:
        random = self.random
        parent = External.root(*self.of_authority(random))
        for depth in range(random.randrange(3)):
            is_self_issued = random.random() < 0.2
            name = parent.name if is_self_issued else subject(random, f"CA {depth}")
            parent = parent.below(name, *self.of_authority(random))
        name, extensions = subject(random, "Issuing"), self.of_authority(random)
        attributes = [{"ObjectIdentifier": it.oid.dotted_string, "Value": it.value} for it in name]
        algorithms = {"KeyAlgorithm": "EC_prime256v1", "SigningAlgorithm": "SHA256WITHECDSA"}
        configuration = algorithms | {"Subject": {"CustomAttributes": attributes}}
        authority = subordinate(self.pca, CertificateAuthorityConfiguration=configuration)
        twin = parent.below(name, *extensions)
        if self.agrees("import", lambda: parent.certify(authority, *extensions), self.is_usable(twin)):
            for _ in range(LEAVES):
                self.issue(authority, twin)

    def is_usable(self, twin: External) -> bool:
        """Returns whether `twin` is valid, and can issue for some policy if it needs one."""
        if not self.is_valid(twin.path):
            return False
        every = x509.CertificatePolicies([x509.PolicyInformation(it, None) for it in POLICIES])
        leaf = twin.sign(x509.Name.from_rfc4514_string("CN=Probe"), new_key().public_key(), (every,))
        return "policy" not in openssl_error(self.folder, [leaf, *twin.path])

    def issue(self, authority: Authority, twin: External) -> None:
        random, key = self.random, new_key()
        is_authority = random.random() < 0.2
        name = subject(random, "Below" if is_authority else random.choice(["Somebody", host(random)]))
        extensions = self.of_authority(random) if is_authority else self.of_leaf(random)
        builder = x509.CertificateSigningRequestBuilder(name)
        for extension in extensions:
            builder = builder.add_extension(extension, False)
        request = builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM)
        if is_authority:
            kind, expected = "SubordinateCACertificate_PathLen0", self.is_usable(twin.below(name, *extensions))
        else:
            kind = "EndEntityCertificate"
            expected = self.is_valid([twin.sign(name, key.public_key(), extensions), *twin.path])
        if issued := self.agrees("issue", lambda: authority.issue(request, f"{kind}_CSRPassthrough"), expected):
            assert self.is_valid([issued, *x509.load_pem_x509_certificates(authority.path())])

    def is_valid(self, path: list[x509.Certificate]) -> bool:
        # A self-issued CA is exempt from name constraints.
        checked = [index for index, it in enumerate(path) if it.subject != it.issuer]
        return not openssl_error(self.folder, path) and not any(covers_an_excluded_host(path[it:]) for it in checked)

    def agrees(self, step: str, call: Callable[[], x509.Certificate], expected: bool) -> x509.Certificate | None:
        self.outcomes[f"{step} {'accepted' if expected else 'refused'}"] += 1
        try:
            certificate = call()
        except ClientError as error:
            assert not expected, f"OpenSSL accepts the path in {self.folder}"
            assert "constraint" in str(error), error
            return None
        assert expected, f"OpenSSL rejects the path in {self.folder}"
        return certificate


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("of_authority", "of_leaf"), [(name_constraints, names), (mappings, policies), (inhibitions, policies)]
)
@pytest.mark.long
def test_decisions_match_openssl(pca: Client, tmp_path: Path, seed: int, of_authority: Draw, of_leaf: Draw) -> None:
    trial = Trial(pca, tmp_path, Random(seed), of_authority, of_leaf)
    for _ in range(CHAINS):
        trial.run()
    print(dict(trial.outcomes))
    assert len(trial.outcomes) == 4, trial.outcomes
