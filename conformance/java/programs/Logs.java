import com.amazonaws.cloudhsm.jce.provider.CloudHsmCluster;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmLoggingConfig;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmProviderConfig;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import javax.security.auth.login.LoginException;

/** Each log setting has its effect, or is refused. */
final class Logs {
    private static final String INFO =
            "\\S+ WARN .* LOG_IN: .*incorrect.*\n\\S+ INFO .* LOG_IN: succeeded\n";

    private Logs() {}

    public static void main(String[] args) throws Exception {
        Path folder = Files.createTempDirectory(Path.of(""), "logs");
        String file = folder + "/jce.log";
        CloudHsmLoggingConfig.Builder settings = CloudHsmLoggingConfig.builder();
        Check.fails(IllegalArgumentException.class, "warn", () -> settings.withLogLevel("loud"));
        Check.fails(IllegalArgumentException.class, "term", () -> settings.withLogType("syslog"));
        Check.fails(IllegalArgumentException.class, "daily", () -> settings.withLogInterval(""));

        Check.that(work(settings.withLogFile(file)).isEmpty(), "nothing on standard error");
        try (Stream<Path> files = Files.list(folder)) {
            List<String> names = files.map(path -> path.getFileName().toString()).toList();
            Check.that(names.get(0).matches("jce.log.\\d{4}-\\d\\d-\\d\\d"), "a daily file");
        }
        work(settings.withLogInterval("never"));
        Check.that(Files.readString(Path.of(file)).matches(INFO), "the file's content");
        String printed = work(settings.withLogFile(folder + "/missing/jce.log"));
        Check.that(printed.matches(".*writable.*missing.*\n" + INFO), printed);

        Check.that(work(settings.withLogType("term").withLogLevel("error")).isEmpty(), "errors");
        printed = work(settings.withLogLevel("trace"));
        Check.that(printed.matches(INFO + ".* DEBUG .* GENERATE_KEY: succeeded\n"), printed);
        Check.that(!printed.contains("guess"), "no password");
    }

    /** Uses a new provider, and returns what it printed to standard error. */
    private static String work(CloudHsmLoggingConfig.Builder settings) throws Exception {
        CloudHsmProvider hsm =
                new CloudHsmProvider(CloudHsmProviderConfig.builder()
                                             .withCluster(CloudHsmCluster.builder().build())
                                             .withCloudHsmLogging(settings.build())
                                             .build());
        ByteArrayOutputStream printed = new ByteArrayOutputStream();
        PrintStream original = System.err;
        System.setErr(new PrintStream(printed));
        try {
            Check.fails(
                    LoginException.class, "", () -> hsm.login(null, Fixtures.pin("user:guess")));
            hsm.login(null, Fixtures.pin("user:1234"));
            Fixtures.aes(hsm, Map.of());
        } finally {
            System.setErr(original);
        }
        return printed.toString();
    }
}
