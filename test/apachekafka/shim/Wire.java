package shim;

import java.io.Closeable;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.UUID;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslHandshakeRequest;

/** A blocking connection on loopback that speaks Kafka's protocol. */
final class Wire implements Closeable {
    static final String PASSWORD = UUID.randomUUID().toString();
    private static final int RESPONSE_LIMIT_MS = 60_000;

    private final Socket socket;

    Wire(int port) throws IOException {
        this(new Socket(InetAddress.getLoopbackAddress(), port));
    }

    Wire(Socket socket) throws IOException {
        this.socket = socket;
        socket.setTcpNoDelay(true);
    }

    ByteBuffer read() throws IOException {
        DataInputStream in = new DataInputStream(socket.getInputStream());
        int size = in.readInt();
        return ByteBuffer.wrap(in.readNBytes(size));
    }

    void write(ByteBuffer frame) throws IOException {
        ByteBuffer sized = ByteBuffer.allocate(Integer.BYTES + frame.remaining());
        sized.putInt(frame.remaining());
        sized.put(frame);
        socket.getOutputStream().write(sized.array());
    }

    AbstractResponse ask(AbstractRequest.Builder<?> builder) throws IOException {
        AbstractRequest request = builder.build();
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "shim", 1);
        socket.setSoTimeout(RESPONSE_LIMIT_MS);
        write(request.serializeWithHeader(header));
        ByteBuffer response = read();
        socket.setSoTimeout(0);
        return AbstractResponse.parseResponse(response, header);
    }

    void login(String user) throws IOException {
        byte[] credentials = ("\0" + user + "\0" + PASSWORD).getBytes(StandardCharsets.UTF_8);
        ask(new SaslHandshakeRequest.Builder(new SaslHandshakeRequestData().setMechanism("PLAIN")));
        ask(new SaslAuthenticateRequest.Builder(new SaslAuthenticateRequestData().setAuthBytes(credentials)));
    }

    /** Passes on all that arrives, and then closes the other connection. */
    void copyTo(Wire other) throws IOException {
        try (other) {
            socket.getInputStream().transferTo(other.socket.getOutputStream());
        }
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
