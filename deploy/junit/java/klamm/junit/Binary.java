package klamm.junit;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Locale;

/** Unpacks the program into a temporary directory, once for each JVM. */
final class Binary {
    private static Path unpacked;

    private Binary() {}

    static synchronized Path path() {
        if (unpacked != null) {
            return unpacked;
        }
        String system = System.getProperty("os.name").toLowerCase(Locale.ROOT).replace("mac os x", "macos");
        String platform = system + "-" + System.getProperty("os.arch").replace("amd64", "x86_64");
        try (InputStream packed = Binary.class.getResourceAsStream("klamm-" + platform)) {
            if (packed == null) {
                throw new IllegalStateException("this jar has no klamm binary for " + platform);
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
