import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/** Gives a copier free memory that a hypervisor hasn't taken back. xtask/src/bench/memory.rs has the reason and the method. */
final class WarmMemory {
    private static final Path FOLDER = Path.of("/dev/shm");
    private static final int PIECE = 2 << 20;

    /** Uses up to this many bytes once. One page of each piece stays in use until the file is closed. */
    static RandomAccessFile prepare(long bytes) throws Exception {
        long pieces = Math.min(bytes, Files.getFileStore(FOLDER).getUsableSpace() * 2 / 3) / PIECE;
        Path path = Files.createTempFile(FOLDER, "klamm-mirror", "");
        try {
            var file = new RandomAccessFile(path.toFile(), "rw");
            byte[] piece = new byte[PIECE];
            piece[0] = 1;
            for (long n = 0; n < pieces; n++) file.write(piece);
            new Shell(Map.of()).run("fallocate --dig-holes " + path);
            return file;
        } finally {
            Files.delete(path);
        }
    }
}
