package com.amazonaws.cloudhsm.jce.provider;

import java.util.Objects;
import strongroom.jce.Log;

/** The configuration of a provider, for programs that use several clusters or users. */
public final class CloudHsmProviderConfig {
    private final CloudHsmCluster cluster;
    private final Log log;

    private CloudHsmProviderConfig(CloudHsmCluster cluster, Log log) {
        this.log = log;
        this.cluster = cluster;
    }

    /** Returns a new builder. */
    public static Builder builder() {
        return new Builder();
    }

    CloudHsmCluster cluster() {
        return cluster;
    }

    Log log() {
        return log;
    }

    /** Builds a {@link CloudHsmProviderConfig}. */
    public static final class Builder {
        private CloudHsmCluster cluster;
        private Log log = Log.NONE;

        private Builder() {}

        /** Sets the cluster, which is required. */
        public Builder withCluster(CloudHsmCluster cluster) {
            this.cluster = cluster;
            return this;
        }

        /** Sets the log. Without one, the provider logs nothing. */
        public Builder withCloudHsmLogging(CloudHsmLoggingConfig logging) {
            log = logging == null ? Log.NONE : logging.log();
            return this;
        }

        /** Returns the configuration. */
        public CloudHsmProviderConfig build() {
            return new CloudHsmProviderConfig(
                    Objects.requireNonNull(cluster, "call withCluster()"), log);
        }
    }
}
