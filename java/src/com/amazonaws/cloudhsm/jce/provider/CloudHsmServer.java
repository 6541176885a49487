package com.amazonaws.cloudhsm.jce.provider;

import java.util.Objects;

/** The address of an HSM. */
public final class CloudHsmServer {
    private final String address;

    private CloudHsmServer(String address) {
        this.address = address;
    }

    /** Returns a new builder. */
    public static Builder builder() {
        return new Builder();
    }

    String address() {
        return address;
    }

    /** Builds a {@link CloudHsmServer}. */
    public static final class Builder {
        private String host;
        private int port = 2223;

        private Builder() {}

        /** Sets the IP address or host name, which is required. */
        public Builder withHostIP(String host) {
            this.host = host;
            return this;
        }

        /** Sets the port. The default is 2223. */
        public Builder withPort(int port) {
            this.port = port;
            return this;
        }

        /** Returns the server. */
        public CloudHsmServer build() {
            Objects.requireNonNull(host, "call withHostIP()");
            boolean isIpv6 = host.contains(":") && !host.startsWith("[");
            return new CloudHsmServer((isIpv6 ? "[" + host + "]" : host) + ":" + port);
        }
    }
}
