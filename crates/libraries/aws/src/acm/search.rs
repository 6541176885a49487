//! SearchCertificates.

use super::{
    AcmeAccountId, Arn, CertificateExport, CertificateKeyPairOrigin, CertificateManagedBy,
    CertificateStatus, CertificateType, CertificateUsage, ExtendedKeyUsageName,
    ExtendedKeyUsageNames, KeyAlgorithm, KeyUsageName, KeyUsageNames, NextToken, NullableBoolean,
    RenewalEligibility, RenewalStatus, RootHierarchyType, TStamp, Text, ValidationMethod, patterns,
};
use crate::json::{Json, Writer};
use crate::shape::{Kind, Malformed, Model, Path, Shape, Violations};
use crate::{enumeration, integer, list, structure, text};

enumeration!(ComparisonOperator {
    Contains = "CONTAINS",
    Equals = "EQUALS",
});
enumeration!(SearchCertificatesSortBy {
    CreatedAt = "CREATED_AT",
    NotAfter = "NOT_AFTER",
    Status = "STATUS",
    RenewalStatus = "RENEWAL_STATUS",
    Exported = "EXPORTED",
    InUse = "IN_USE",
    NotBefore = "NOT_BEFORE",
    KeyAlgorithm = "KEY_ALGORITHM",
    Type = "TYPE",
    CertificateArn = "CERTIFICATE_ARN",
    CommonName = "COMMON_NAME",
    RevokedAt = "REVOKED_AT",
    RenewalEligibility = "RENEWAL_ELIGIBILITY",
    IssuedAt = "ISSUED_AT",
    ManagedBy = "MANAGED_BY",
    ExportOption = "EXPORT_OPTION",
    ValidationMethod = "VALIDATION_METHOD",
    ImportedAt = "IMPORTED_AT",
    AcmeEndpointArn = "ACME_ENDPOINT_ARN",
    AcmeAccountId = "ACME_ACCOUNT_ID",
    CertificateKeyPairOrigin = "CERTIFICATE_KEY_PAIR_ORIGIN",
});
enumeration!(SearchCertificatesSortOrder {
    Ascending = "ASCENDING",
    Descending = "DESCENDING",
});
integer!(SearchMaxResults, 1..=500);
list!(CertificateFilterStatementList of NestedStatement, 1..=15);
list!(CertificateSearchResultList of CertificateSearchResult);
list!(CustomAttributeList of CustomAttribute);
list!(DomainComponentList of Text);
list!(GeneralNameList of GeneralName);
text!(FilterString, 1..=256);
text!(
    SerialNumber,
    2..=59,
    r"[0-9a-f]{2}(:[0-9a-f]{2}){1,19}",
    patterns::is_serial_number
);

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    SearchCertificatesRequest {
        filter_statement: CertificateFilterStatement = "FilterStatement";
        max_results: SearchMaxResults = "MaxResults";
        next_token: NextToken = "NextToken";
        sort_by: SearchCertificatesSortBy = "SortBy";
        sort_order: SearchCertificatesSortOrder = "SortOrder";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CertificateFilterStatement {
        and: CertificateFilterStatementList = "And";
        or: CertificateFilterStatementList = "Or";
        not: NestedStatement = "Not";
        filter: CertificateFilter = "Filter";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CertificateFilter {
        certificate_arn: Arn = "CertificateArn";
        x509_attribute_filter: X509AttributeFilter = "X509AttributeFilter";
        acm_certificate_metadata_filter: AcmCertificateMetadataFilter = "AcmCertificateMetadataFilter";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    X509AttributeFilter {
        subject: SubjectFilter = "Subject";
        subject_alternative_name: SubjectAlternativeNameFilter = "SubjectAlternativeName";
        extended_key_usage: ExtendedKeyUsageName = "ExtendedKeyUsage";
        key_usage: KeyUsageName = "KeyUsage";
        key_algorithm: KeyAlgorithm = "KeyAlgorithm";
        serial_number: SerialNumber = "SerialNumber";
        not_after: TimestampRange = "NotAfter";
        not_before: TimestampRange = "NotBefore";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    SubjectFilter {
        common_name: CommonNameFilter = "CommonName";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CommonNameFilter {
        value: FilterString = "Value", required;
        comparison_operator: ComparisonOperator = "ComparisonOperator", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    SubjectAlternativeNameFilter {
        dns_name: DnsNameFilter = "DnsName";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DnsNameFilter {
        value: FilterString = "Value", required;
        comparison_operator: ComparisonOperator = "ComparisonOperator", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    TimestampRange {
        start: TStamp = "Start";
        end: TStamp = "End";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmCertificateMetadataFilter {
        status: CertificateStatus = "Status";
        renewal_status: RenewalStatus = "RenewalStatus";
        kind: CertificateType = "Type";
        in_use: NullableBoolean = "InUse";
        exported: NullableBoolean = "Exported";
        export_option: CertificateExport = "ExportOption";
        managed_by: CertificateManagedBy = "ManagedBy";
        validation_method: ValidationMethod = "ValidationMethod";
        certificate_key_pair_origin: CertificateKeyPairOrigin = "CertificateKeyPairOrigin";
        acme_endpoint_arn: Arn = "AcmeEndpointArn";
        acme_account_id: AcmeAccountId = "AcmeAccountId";
        root_hierarchy_type: RootHierarchyType = "RootHierarchyType";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    SearchCertificatesResponse {
        results: CertificateSearchResultList = "Results";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CertificateSearchResult {
        certificate_arn: Arn = "CertificateArn";
        x509_attributes: X509Attributes = "X509Attributes";
        certificate_metadata: CertificateMetadata = "CertificateMetadata";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    X509Attributes {
        issuer: DistinguishedName = "Issuer";
        subject: DistinguishedName = "Subject";
        subject_alternative_names: GeneralNameList = "SubjectAlternativeNames";
        extended_key_usages: ExtendedKeyUsageNames = "ExtendedKeyUsages";
        key_algorithm: KeyAlgorithm = "KeyAlgorithm";
        key_usages: KeyUsageNames = "KeyUsages";
        serial_number: SerialNumber = "SerialNumber";
        not_after: TStamp = "NotAfter";
        not_before: TStamp = "NotBefore";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DistinguishedName {
        common_name: Text = "CommonName";
        domain_components: DomainComponentList = "DomainComponents";
        country: Text = "Country";
        custom_attributes: CustomAttributeList = "CustomAttributes";
        distinguished_name_qualifier: Text = "DistinguishedNameQualifier";
        generation_qualifier: Text = "GenerationQualifier";
        given_name: Text = "GivenName";
        initials: Text = "Initials";
        locality: Text = "Locality";
        organization: Text = "Organization";
        organizational_unit: Text = "OrganizationalUnit";
        pseudonym: Text = "Pseudonym";
        serial_number: Text = "SerialNumber";
        state: Text = "State";
        surname: Text = "Surname";
        title: Text = "Title";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CustomAttribute {
        object_identifier: Text = "ObjectIdentifier";
        value: Text = "Value";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GeneralName {
        directory_name: DistinguishedName = "DirectoryName";
        dns_name: Text = "DnsName";
        ip_address: Text = "IpAddress";
        other_name: OtherName = "OtherName";
        registered_id: Text = "RegisteredId";
        rfc822_name: Text = "Rfc822Name";
        uniform_resource_identifier: Text = "UniformResourceIdentifier";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    OtherName {
        object_identifier: Text = "ObjectIdentifier";
        value: Text = "Value";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CertificateMetadata {
        acm_certificate_metadata: AcmCertificateMetadata = "AcmCertificateMetadata";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmCertificateMetadata {
        created_at: TStamp = "CreatedAt";
        exported: NullableBoolean = "Exported";
        imported_at: TStamp = "ImportedAt";
        in_use: NullableBoolean = "InUse";
        issued_at: TStamp = "IssuedAt";
        renewal_eligibility: RenewalEligibility = "RenewalEligibility";
        revoked_at: TStamp = "RevokedAt";
        status: CertificateStatus = "Status";
        renewal_status: RenewalStatus = "RenewalStatus";
        kind: CertificateType = "Type";
        export_option: CertificateExport = "ExportOption";
        managed_by: CertificateManagedBy = "ManagedBy";
        validation_method: ValidationMethod = "ValidationMethod";
        certificate_key_pair_origin: CertificateKeyPairOrigin = "CertificateKeyPairOrigin";
        acme_endpoint_arn: Arn = "AcmeEndpointArn";
        acme_account_id: AcmeAccountId = "AcmeAccountId";
        certificate_usage: CertificateUsage = "CertificateUsage";
        root_hierarchy_type: RootHierarchyType = "RootHierarchyType";
    }
}

/// A statement within another. A model cannot contain itself, so this one has no members, and audit
/// records omit them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NestedStatement(pub Box<CertificateFilterStatement>);

impl Shape for NestedStatement {
    const MODEL: &'static Model = &Model {
        name: "CertificateFilterStatement",
        kind: Kind::Structure(&[]),
    };

    fn decode(
        json: &Json<'_>,
        path: &Path<'_>,
        violations: &mut Violations,
    ) -> Result<Option<Self>, Malformed> {
        let statement = CertificateFilterStatement::decode(json, path, violations)?;
        Ok(statement.map(Box::new).map(Self))
    }

    fn encode(&self, out: &mut Writer) {
        self.0.encode(out);
    }
}
