//! Texts of custom key stores. Sources as in the parent; DOC is the XKS proxy API specification.

/// OWN, CustomKeyStoreNotFoundException; `store` is the id or the name in the request.
pub fn custom_key_store_not_found(store: &str) -> String {
    format!("Custom key store '{store}' does not exist.")
}

/// OWN, CustomKeyStoreNameInUseException.
pub fn custom_key_store_name_in_use(name: &str) -> String {
    format!("A custom key store named '{name}' already exists in this account and Region.")
}

/// OWN, CustomKeyStoreInvalidStateException.
pub fn custom_key_store_state_invalid(store: &str, state: &str, required: &str) -> String {
    format!("Custom key store '{store}' is {state}. This request requires that it is {required}.")
}

/// OWN, CustomKeyStoreHasCMKsException.
pub fn custom_key_store_has_keys(store: &str) -> String {
    format!(
        "Custom key store '{store}' contains KMS keys. Schedule their deletion, and delete the store after the waiting period."
    )
}

/// OWN, LimitExceededException.
pub fn too_many_custom_key_stores(quota: usize) -> String {
    format!("An account can have at most {quota} custom key stores in each Region.")
}

/// OWN, ValidationException: `member` belongs to another `kind` of store or key.
pub fn member_not_valid_for(member: &str, kind: &str) -> String {
    format!("{member} is not valid for {kind}.")
}

/// OWN, ValidationException: DescribeCustomKeyStores.
pub const CUSTOM_KEY_STORE_ID_AND_NAME: &str =
    "Specify either CustomKeyStoreId or CustomKeyStoreName, but not both.";
/// OWN, UnsupportedOperationException: CreateKey.
pub const CUSTOM_KEY_STORE_MULTI_REGION: &str =
    "Multi-Region keys cannot be created in a custom key store.";
/// OWN, UnsupportedOperationException: GenerateRandom.
pub const RANDOM_FROM_EXTERNAL_KEY_STORE: &str =
    "An external key store cannot generate random bytes. Specify an AWS CloudHSM key store.";

/// OWN, CloudHsmClusterNotFoundException.
pub fn key_store_cluster_not_found(cluster: &str) -> String {
    format!("Cluster '{cluster}' does not exist in this account and Region.")
}

/// OWN, CloudHsmClusterNotActiveException.
pub fn key_store_cluster_not_active(cluster: &str) -> String {
    format!("Cluster '{cluster}' is not active. Initialize and activate it first.")
}

/// OWN, CloudHsmClusterInvalidConfigurationException.
pub fn key_store_cluster_too_small(cluster: &str) -> String {
    format!(
        "Cluster '{cluster}' must have at least two active HSMs in different Availability Zones."
    )
}

/// OWN, CloudHsmClusterInUseException.
pub fn key_store_cluster_in_use(cluster: &str) -> String {
    format!(
        "Cluster '{cluster}', or a cluster that shares its backup history, is associated with another custom key store."
    )
}

/// OWN, CloudHsmClusterNotRelatedException.
pub fn key_store_cluster_not_related(cluster: &str) -> String {
    format!(
        "Cluster '{cluster}' does not share a backup history with the cluster of this custom key store."
    )
}

/// OWN, IncorrectTrustAnchorException.
pub fn key_store_trust_anchor_incorrect(cluster: &str) -> String {
    format!(
        "TrustAnchorCertificate is not the certificate with which cluster '{cluster}' was initialized (customerCA.crt)."
    )
}

/// OWN: KMS cannot use the cluster of a connected store, for a `reason` that quotes nothing.
pub fn key_store_cluster_failed(reason: &str) -> String {
    format!(
        "AWS KMS cannot use the AWS CloudHSM cluster of the custom key store: {reason}. Check the cluster and the connection state of the store."
    )
}

/// OWN, KMSInvalidStateException.
pub fn key_missing_from_cluster(key_arn: &str) -> String {
    format!(
        "The key material of {key_arn} is not in the AWS CloudHSM cluster. Use a cluster that was restored from a backup that contains it."
    )
}

/// OWN, XksProxyUriInUseException.
pub const XKS_URI_IN_USE: &str =
    "Another external key store in this account and Region has the same URI endpoint and path.";
/// OWN, XksProxyUriEndpointInUseException.
pub const XKS_ENDPOINT_IN_USE: &str = "Another external key store in this account and Region has the same URI endpoint. Only stores with PUBLIC_ENDPOINT connectivity can share one.";
/// OWN, XksProxyVpcEndpointServiceInUseException.
pub const XKS_VPC_SERVICE_IN_USE: &str =
    "Another external key store in this account and Region uses this VPC endpoint service.";
/// OWN, XksProxyVpcEndpointServiceNotFoundException.
pub const XKS_VPC_SERVICE_NOT_FOUND: &str = "The server's configuration does not list this VPC endpoint service. Ask its operator to set vpc_endpoint_service in an [[xks_endpoint]] table.";
/// OWN, XksProxyVpcEndpointServiceInvalidConfigurationException.
pub const XKS_VPC_SERVICE_MISMATCH: &str =
    "The server's configuration lists this VPC endpoint service for another URI endpoint.";
/// OWN, XksProxyUriUnreachableException.
pub const XKS_ENDPOINT_NOT_LISTED: &str = "The server's configuration does not list the URI endpoint of the external key store proxy. Ask its operator to add an [[xks_endpoint]] table.";
/// OWN, XksProxyUriUnreachableException.
pub const XKS_KEY_MANAGERS_UNAVAILABLE: &str =
    "The external key store proxy reports that all of its external key managers are unavailable.";
/// OWN, XksKeyAlreadyInUseException.
pub const XKS_KEY_IN_USE: &str =
    "Another KMS key in this external key store is associated with this external key.";
/// OWN, XksKeyInvalidConfigurationException.
pub const XKS_KEY_NOT_AES_256: &str = "The external key must be a 256-bit AES key.";

/// DOC: the proxy returned ValidationException or a malformed response.
pub const XKS_INVALID_RESPONSE: &str = "AWS KMS cannot interpret the response from the external key store proxy. If you see this error repeatedly, report it to your external key store proxy administrator.";
/// DOC: the proxy returned InvalidStateException.
pub const XKS_KEY_DISABLED: &str = "The external key associated with this KMS key in an external key store is not enabled in the external key manager. Enable the external key in the external key manager and retry the request.";
/// DOC: the proxy returned InvalidCiphertextException.
pub const XKS_CIPHERTEXT_REJECTED: &str = "The external key store proxy rejected the request because the specified ciphertext or encryption context is corrupted, missing, or otherwise invalid.";
/// DOC: the proxy decrypted to something other than what it was given to encrypt.
pub const XKS_CIPHERTEXT_ALTERED: &str = "The ciphertext that the external key store proxy submitted for decryption, or the encryption context, is corrupted, missing, or otherwise invalid.";
/// DOC: the proxy returned InvalidKeyUsageException.
pub const XKS_KEY_USAGE_INVALID: &str = "The external key associated with this KMS key in an external key store does not support the requested operation. Enable the operation on the key in your external key manager, and try the request again.";
/// DOC: the proxy returned AuthenticationFailedException.
pub const XKS_AUTHENTICATION_FAILED: &str = "The external key store proxy rejected the request because it could not authenticate AWS KMS. Verify the XKS proxy authentication credentials for your external key store and update if necessary.";
/// DOC: the proxy returned AccessDeniedException.
pub const XKS_ACCESS_DENIED: &str = "The external key store proxy denied access to the operation. Verify that the user and the external key are both authorized for this operation, and try the request again.";
/// DOC: the proxy returned KeyNotFoundException.
pub const XKS_KEY_NOT_FOUND: &str = "The external key associated with this KMS key in an external key store was not found in its external key manager. If the external key ID associated with this KMS key is incorrect, create a new KMS key with the correct external key ID.";
/// DOC: the proxy returned InvalidUriPathException.
pub const XKS_URI_PATH_INVALID: &str = "The external key store proxy rejected the request because of an invalid URI path. Verify the URI path for your external key store and update if necessary.";
/// DOC: the proxy returned UnsupportedOperationException.
pub const XKS_OPERATION_UNSUPPORTED: &str = "The external key store proxy rejected the request because it does not support the requested operation. If you see this error repeatedly, report it to your external key store proxy administrator.";
/// DOC: the proxy returned DependencyTimeoutException.
pub const XKS_DEPENDENCY_TIMEOUT: &str = "The external key store proxy did not respond to the request in the time allotted. Retry the request. If you see this error repeatedly, report it to your external key store proxy administrator.";
/// DOC: the proxy returned ThrottlingException.
pub const XKS_THROTTLED: &str = "The external key store proxy rejected the request due to a very high request rate. Reduce the frequency of your calls using KMS keys in this external key store.";
/// DOC: the proxy returned InternalException.
pub const XKS_INTERNAL: &str = "The external key store proxy rejected the request because it cannot communicate with the external key manager. Verify that the external key store proxy configuration is correct and that the external key manager is available.";
/// DOC: there is no TCP connection.
pub const XKS_UNREACHABLE: &str = "AWS KMS cannot communicate with the external key store proxy. This might be a transient network issue. If you see this error repeatedly, verify that your external key store proxy is active and is connected to the network, and that its endpoint URI is correct in your external keystore.";
/// DOC: the TLS handshake failed.
pub const XKS_TLS_FAILED: &str = "AWS KMS cannot establish a TLS connection to the external key store proxy. Verify the TLS configuration, including its certificate.";
/// DOC: there was no response in time.
pub const XKS_TIMEOUT: &str = "AWS KMS rejected the request because the external key store proxy did not respond in time. Retry the request. If you see this error repeatedly, report it to your external key store proxy administrator.";
/// DOC: the external key store is not CONNECTED.
pub const XKS_NOT_CONNECTED: &str = "This KMS key is in a custom key store that is not connected to its external key store proxy. Connect the external key store and try the request again.";
