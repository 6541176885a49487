package com.amazonaws.cloudhsm.jce.provider;

import java.util.Objects;

/** The configuration of a provider, for programs that use several clusters or users. */
public final class CloudHsmProviderConfig {
    private final CloudHsmCluster cluster;

    private CloudHsmProviderConfig(CloudHsmCluster cluster) {
        this.cluster = cluster;
    }

    /** Returns a new builder. */
    public static Builder builder() {
        return new Builder();
    }

    CloudHsmCluster cluster() {
        return cluster;
    }

    /** Builds a {@link CloudHsmProviderConfig}. */
    public static final class Builder {
        private CloudHsmCluster cluster;

        private Builder() {}

        /** Sets the cluster, which is required. */
        public Builder withCluster(CloudHsmCluster cluster) {
            this.cluster = cluster;
            return this;
        }

        /** Has no effect; see {@link CloudHsmLoggingConfig}. */
        public Builder withCloudHsmLogging(CloudHsmLoggingConfig logging) {
            return this;
        }

        /** Returns the configuration. */
        public CloudHsmProviderConfig build() {
            return new CloudHsmProviderConfig(
                    Objects.requireNonNull(cluster, "call withCluster()"));
        }
    }
}
