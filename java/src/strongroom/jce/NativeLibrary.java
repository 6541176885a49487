package strongroom.jce;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** Finds, loads and calls the PKCS#11 library. */
final class NativeLibrary {
    private static final String VARIABLE = "STRONGROOM_PKCS11_MODULE";
    private static final List<String> INSTALLED =
            List.of("/usr/lib/strongroom/libstrongroom_pkcs11.so",
                    "/usr/local/lib/strongroom/libstrongroom_pkcs11.so");

    private NativeLibrary() {}

    /** Loads the library, unless it is loaded already. */
    static void load() throws HsmException {
        Path path = locate();
        try {
            System.load(path.toString());
            // Fails if the library predates this jar, or is another module.
            call(new byte[0], new byte[0]);
        } catch (UnsatisfiedLinkError e) {
            String remedy = "set " + VARIABLE + " to the libstrongroom_pkcs11.so of this release";
            throw new HsmException("cannot load " + path + "; " + remedy, e);
        }
    }

    /** Returns the reply, or null after a panic. */
    static native byte[] call(byte[] request, byte[] data);

    private static Path locate() {
        String named = System.getenv(VARIABLE);
        if (named != null && !named.isEmpty()) {
            return Path.of(named).toAbsolutePath();
        }
        Stream<Path> installed = INSTALLED.stream().map(Path::of).filter(Files::exists);
        return installed.findFirst().orElse(Path.of(INSTALLED.get(0)));
    }
}
