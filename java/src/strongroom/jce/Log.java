package strongroom.jce;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;

/** A provider's log. It names calls and their errors, and never their arguments or results. */
public final class Log {
    /** Each level includes those before it. */
    public enum Level {
        /** Calls that no HSM completed. */
        ERROR,
        /** Calls that were refused. */
        WARN,
        /** Logins and logouts. */
        INFO,
        /** All calls. */
        DEBUG,
        /** The same as {@link #DEBUG}. */
        TRACE
    }

    /** How often a new file begins. Its name ends with the period in UTC. */
    public enum Interval {
        NEVER(""),
        HOURLY(".yyyy-MM-dd-HH"),
        DAILY(".yyyy-MM-dd");

        private final String suffix;

        Interval(String suffix) {
            this.suffix = suffix;
        }
    }

    /** A log that records nothing. */
    public static final Log NONE = new Log(null, null, Interval.NEVER);

    private final Level level;
    private final Path file;
    private final Interval interval;
    private boolean isFailing;

    /** Creates a log, which goes to standard error if {@code file} is null or not writable. */
    public Log(Level level, Path file, Interval interval) {
        this.level = level;
        this.file = file;
        this.interval = interval;
    }

    boolean includes(Level severity) {
        return level != null && severity.compareTo(level) <= 0;
    }

    synchronized void write(Level severity, String message) {
        Instant now = Instant.now();
        String line = now + " " + severity + " " + message.replaceAll("\\p{Cntrl}", " ") + "\n";
        if (file == null || !append(now, line)) {
            System.err.print(line);
        }
    }

    /** Opens the file for each line, so that it may be rotated, deleted or shared at any time. */
    private boolean append(Instant now, String line) {
        String suffix =
                DateTimeFormatter.ofPattern(interval.suffix).format(now.atZone(ZoneOffset.UTC));
        try {
            Files.writeString(
                    Path.of(file + suffix), line, StandardOpenOption.CREATE,
                    StandardOpenOption.APPEND);
            isFailing = false;
        } catch (IOException e) {
            if (!isFailing) {
                System.err.println(
                        "CloudHSM logs to standard error until its log file is writable: " + e);
            }
            isFailing = true;
        }
        return !isFailing;
    }
}
