package com.amazonaws.cloudhsm.jce.provider;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import strongroom.jce.Log;

/**
 * A cluster and how to reach it. Without servers or files, its identifier selects a cluster in the
 * PKCS#11 library's configuration, by name or ID.
 */
public final class CloudHsmCluster {
    private final String identifier;
    private final String toml;
    private final boolean validatesAtInit;

    private CloudHsmCluster(Builder builder) {
        identifier = builder.identifier;
        toml = builder.toml();
        validatesAtInit = builder.options.contains(OptionalParameters.VALIDATE_KEY_AT_INIT);
    }

    /** Returns a new builder. */
    public static Builder builder() {
        return new Builder();
    }

    String providerName() {
        return identifier.isEmpty() ? CloudHsmProvider.PROVIDER_NAME : identifier;
    }

    Token open(Log log) {
        return Token.open(toml, identifier, validatesAtInit, log);
    }

    /** Builds a {@link CloudHsmCluster}. */
    public static final class Builder {
        private final List<String> addresses = new ArrayList<>();
        private final Map<String, String> files = new TreeMap<>();
        private final Set<OptionalParameters> options = new HashSet<>();
        private String identifier = "";

        private Builder() {}

        /** Names the provider. A server with several clusters needs the cluster's ID here. */
        public Builder withClusterUniqueIdentifier(String identifier) {
            this.identifier = Objects.requireNonNull(identifier);
            return this;
        }

        /** Adds an HSM. */
        public Builder withServer(CloudHsmServer server) {
            addresses.add(quote(server.address()));
            return this;
        }

        /** Sets the certificate that signed the cluster's. Servers require it. */
        public Builder withHsmCAFilePath(String path) {
            return withFile("ca", path);
        }

        /** Sets the client certificate for mutual TLS. */
        public Builder withClientCertPath(String path) {
            return withFile("client_certificate", path);
        }

        /** Sets the private key for mutual TLS. */
        public Builder withClientKeyPath(String path) {
            return withFile("client_key", path);
        }

        /** Sets an option. */
        public Builder withOptions(OptionalParameters option, boolean value) {
            if (value) {
                options.add(option);
            } else {
                options.remove(option);
            }
            return this;
        }

        /** Returns the cluster. The provider's constructor validates it. */
        public CloudHsmCluster build() {
            return new CloudHsmCluster(this);
        }

        private Builder withFile(String key, String path) {
            files.put(key, quote(Path.of(path).toAbsolutePath().toString()));
            return this;
        }

        /** Returns these settings in the library's format, or nothing if its own file applies. */
        private String toml() {
            boolean checks = options.contains(OptionalParameters.KEY_AVAILABILITY_CHECK);
            if (addresses.isEmpty() && files.isEmpty() && !checks) {
                return "";
            }
            Map<String, Object> settings = new TreeMap<>(files);
            settings.putAll(Map.of(
                    "name", quote(identifier), "address", addresses, "availability_check", checks));
            return settings.entrySet()
                    .stream()
                    .map(setting -> setting.getKey() + " = " + setting.getValue())
                    .collect(Collectors.joining("\n", "[[cluster]]\n", "\n"));
        }

        private static String quote(String text) {
            return text.codePoints()
                    .mapToObj("\\U%08X" ::formatted)
                    .collect(Collectors.joining("", "\"", "\""));
        }
    }
}
