package klamm.junit;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Locale;

/** Unpacks the program into a temporary directory, once for each JVM. */
final class Binary {
    /** `cargo xtask package` sets the group and the version. */
    private static final String ARTIFACT = "klamm:klamm-binary:0.0.0";
    private static final List<String> PLATFORMS = List.of("linux-x86_64", "linux-aarch64", "macos-aarch64");

    private static Path unpacked;

    private Binary() {}

    static synchronized Path path() {
        if (unpacked != null) {
            return unpacked;
        }
        String system = System.getProperty("os.name").toLowerCase(Locale.ROOT).replace("mac os x", "macos");
        String platform = system + "-" + System.getProperty("os.arch").replace("amd64", "x86_64");
        if (!PLATFORMS.contains(platform)) {
            throw new IllegalStateException("Klamm runs on " + String.join(", ", PLATFORMS) + ", but this JVM is for " + platform);
        }
        // On the module path, the class itself would search only its own jar.
        try (InputStream packed = Binary.class.getClassLoader().getResourceAsStream("klamm/junit/klamm-" + platform)) {
            if (packed == null) {
                throw new IllegalStateException("no jar has the klamm binary for " + platform + ": add the test dependency "
                        + ARTIFACT + ":" + platform + " (group:artifact:version:classifier), or use a klamm-junit jar that was built for this platform");
            }
            Path file = Files.createTempDirectory("klamm-junit").resolve("klamm");
            file.getParent().toFile().deleteOnExit();
            file.toFile().deleteOnExit();
            Files.copy(packed, file);
            unpacked = Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
            return unpacked;
        } catch (IOException error) {
            throw new UncheckedIOException("can't unpack klamm into java.io.tmpdir", error);
        }
    }
}
