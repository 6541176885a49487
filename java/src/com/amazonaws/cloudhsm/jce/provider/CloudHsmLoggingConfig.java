package com.amazonaws.cloudhsm.jce.provider;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.Locale;
import strongroom.jce.Log;

/** The settings of a provider's log. An unknown value causes {@link IllegalArgumentException}. */
public final class CloudHsmLoggingConfig {
    private enum Type { TERM, FILE }

    private final Log log;

    private CloudHsmLoggingConfig(Log log) {
        this.log = log;
    }

    /** Returns a new builder. */
    public static Builder builder() {
        return new Builder();
    }

    Log log() {
        return log;
    }

    /** Builds a {@link CloudHsmLoggingConfig}. */
    public static final class Builder {
        private Path file = Path.of("/opt/cloudhsm/run/cloudhsm-jce.log");
        private Log.Interval interval = Log.Interval.DAILY;
        private Log.Level level = Log.Level.INFO;
        private Type type = Type.FILE;

        private Builder() {}

        /** Sets the file, by default AWS's. While it is not writable, standard error is used. */
        public Builder withLogFile(String path) {
            file = Path.of(path);
            return this;
        }

        /** Sets how often a new file begins: never, hourly or daily (the default). */
        public Builder withLogInterval(String interval) {
            this.interval = parse("interval", Log.Interval.values(), interval);
            return this;
        }

        /** Sets the level: error, warn, info (the default), debug or trace. */
        public Builder withLogLevel(String level) {
            this.level = parse("level", Log.Level.values(), level);
            return this;
        }

        /** Sets the destination: term for standard error, or file (the default). */
        public Builder withLogType(String type) {
            this.type = parse("type", Type.values(), type);
            return this;
        }

        /** Returns the settings. */
        public CloudHsmLoggingConfig build() {
            return new CloudHsmLoggingConfig(
                    new Log(level, type == Type.FILE ? file : null, interval));
        }

        private static <E extends Enum<E>> E parse(String setting, E[] choices, String value) {
            for (E choice : choices) {
                if (choice.name().equalsIgnoreCase(value)) {
                    return choice;
                }
            }
            String names = Arrays.toString(choices).toLowerCase(Locale.ROOT);
            throw new IllegalArgumentException("the log " + setting + " must be one of " + names);
        }
    }
}
