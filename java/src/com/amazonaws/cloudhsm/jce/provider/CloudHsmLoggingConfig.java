package com.amazonaws.cloudhsm.jce.provider;

/**
 * AWS's log settings, which have no effect. The provider writes no log: its exceptions carry the
 * cause, and the server keeps the audit log.
 */
public final class CloudHsmLoggingConfig {
    private CloudHsmLoggingConfig() {}

    /** Returns a new builder. */
    public static Builder builder() {
        return new Builder();
    }

    /** Builds a {@link CloudHsmLoggingConfig}. */
    public static final class Builder {
        private Builder() {}

        /** Has no effect. */
        public Builder withLogFile(String path) {
            return this;
        }

        /** Has no effect. */
        public Builder withLogInterval(String interval) {
            return this;
        }

        /** Has no effect. */
        public Builder withLogLevel(String level) {
            return this;
        }

        /** Has no effect. */
        public Builder withLogType(String type) {
            return this;
        }

        /** Returns the settings. */
        public CloudHsmLoggingConfig build() {
            return new CloudHsmLoggingConfig();
        }
    }
}
