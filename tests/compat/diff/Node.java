import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.requests.ResponseHeader;

/** A connection to a broker. */
final class Node implements AutoCloseable {
    private static final int TIMEOUT_MS = 20_000;
    private static final Map<ApiKeys, Set<String>> FIELD_NAMES = new ConcurrentHashMap<>();
    private final Socket socket = new Socket();
    private final String clientId;
    private int correlation = 0;

    Node(String host, int port, String clientId) throws IOException {
        this.clientId = clientId;
        socket.setTcpNoDelay(true);
        socket.setSoTimeout(TIMEOUT_MS);
        socket.connect(new InetSocketAddress(host, port), TIMEOUT_MS);
    }

    /** The response as a tree. Without a response, a string that says how the connection ended. */
    Object call(ApiKeys api, short version, Object body) throws IOException {
        send(api, version, body);
        return receive(api, version);
    }

    void send(ApiKeys api, short version, Object body) throws IOException {
        Schema[] schemas = api.messageType.requestSchemas();
        Set<String> unknown = new TreeSet<>();
        fieldNames(body, unknown);
        unknown.removeAll(FIELD_NAMES.computeIfAbsent(api, first -> Codec.names(schemas)));
        if (!unknown.isEmpty()) {
            throw new IllegalArgumentException(api + " has no field " + unknown);
        }
        Struct struct = Codec.struct(schemas[version], body, new TreeSet<>());
        ByteBuffer header = MessageUtil.toByteBufferAccessor(new RequestHeaderData().setRequestApiKey(api.id)
            .setRequestApiVersion(version).setCorrelationId(++correlation).setClientId(clientId), api.requestHeaderVersion(version)).buffer();
        ByteBuffer frame = ByteBuffer.allocate(4 + header.remaining() + struct.sizeOf());
        frame.putInt(frame.capacity() - 4).put(header);
        struct.writeTo(frame);
        write(frame.array());
    }

    /** Sends a frame without a header, and returns the next frame. `size` replaces the frame's true size. */
    Object callBare(Map<String, Object> body) throws IOException {
        ByteBuffer bytes = Codec.bytes(body.get("auth_bytes").toString());
        int size = ((Number) body.getOrDefault("size", bytes.remaining())).intValue();
        write(ByteBuffer.allocate(4 + bytes.remaining()).putInt(size).put(bytes).array());
        Object read = read();
        return read instanceof ByteBuffer ? Map.of("auth_bytes", Codec.tree(read)) : read;
    }

    private void write(byte[] frame) throws IOException {
        try {
            socket.getOutputStream().write(frame);
        } catch (SocketException gone) {
            // The next read of a response reports the error.
        }
    }

    /** The next frame, or a string that says why there is none. */
    private Object read() throws IOException {
        try {
            DataInputStream in = new DataInputStream(socket.getInputStream());
            byte[] bytes = new byte[in.readInt()];
            in.readFully(bytes);
            return ByteBuffer.wrap(bytes);
        } catch (EOFException | SocketException gone) {
            return "the connection was closed";
        } catch (SocketTimeoutException late) {
            return "no answer";
        }
    }

    Object receive(ApiKeys api, short version) throws IOException {
        Object read = read();
        if (!(read instanceof ByteBuffer frame)) {
            return read;
        }
        int answered = ResponseHeader.parse(frame, api.responseHeaderVersion(version)).correlationId();
        if (answered != correlation) {
            return "an answer to another request";
        }
        Object tree = Codec.tree(api.messageType.responseSchemas()[version].read(frame));
        return frame.hasRemaining() ? frame.remaining() + " bytes too many after " + Tree.show(tree) : tree;
    }

    private static void fieldNames(Object tree, Set<String> names) {
        if (tree instanceof Map) {
            Tree.map(tree).forEach((name, value) -> {
                names.add(name);
                // Batches are shown as text, not as bytes.
                if (!name.equals("records")) {
                    fieldNames(value, names);
                }
            });
        } else if (tree instanceof Iterable) {
            ((Iterable<?>) tree).forEach(item -> fieldNames(item, names));
        }
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
