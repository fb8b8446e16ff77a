package settee.interop;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.ser.std.ToStringSerializer;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.math.BigDecimal;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * Reads requests as lines of JSON from stdin, and responds on stdout. Each request runs in a thread
 * of a pool, so a slow one delays no other. Create it first in `main`, because it redirects stdout.
 */
public final class Control {
  public interface Operation {
    /** Returns a value that Jackson writes as an object, or null. */
    Object run(JsonNode request) throws Throwable;
  }

  /** Writes longs and decimals as strings, so that JavaScript reads all their digits. */
  public static final ObjectMapper JSON =
      new ObjectMapper()
          .registerModule(
              new SimpleModule()
                  .addSerializer(Long.class, ToStringSerializer.instance)
                  .addSerializer(long.class, ToStringSerializer.instance)
                  .addSerializer(BigDecimal.class, ToStringSerializer.instance));

  private final Map<String, Operation> operations = new LinkedHashMap<>();
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final PrintStream out =
      new PrintStream(new FileOutputStream(FileDescriptor.out), true, StandardCharsets.UTF_8);

  public Control() {
    // Libraries that print must not disturb the responses.
    System.setOut(System.err);
  }

  /**
   * A port of 127.0.0.1 that is free now, for servers that cannot listen on port 0. It lies below
   * the ports of outgoing connections, one of which could otherwise take it first.
   */
  public static int findFreePort() throws IOException {
    for (int attempt = 1; ; attempt++) {
      int port = 13_000 + (int) (Math.random() * 2000);
      try (var socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
        return socket.getLocalPort();
      } catch (IOException error) {
        if (attempt == 100) throw error;
      }
    }
  }

  public void on(String name, Operation operation) {
    operations.put(name, operation);
  }

  /** Reports that the program is ready, and serves until stdin ends. */
  public void serve() throws IOException {
    print(Map.of("ready", true));
    var reader = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = reader.readLine(); line != null; line = reader.readLine()) {
      JsonNode request = JSON.readTree(line);
      threads.execute(() -> respond(request));
    }
    Runtime.getRuntime().halt(0);
  }

  private void respond(JsonNode request) {
    JsonNode id = request.get("id");
    try {
      Operation operation = operations.get(request.path("op").asText());
      if (operation == null) throw new IllegalArgumentException("unknown op: " + request);
      Object result = operation.run(request);
      print(Map.of("id", id, "ok", result == null ? Map.of() : result));
    } catch (Throwable thrown) {
      System.err.println("failed: " + request);
      thrown.printStackTrace();
      print(Map.of("id", id, "error", describe(thrown)));
    }
  }

  private static Map<String, String> describe(Throwable thrown) {
    Throwable first = thrown instanceof InvocationTargetException ? thrown.getCause() : thrown;
    StringBuilder chain = new StringBuilder();
    for (Throwable one = first; one != null; one = one.getCause()) {
      chain.append(one.getClass().getSimpleName()).append(": ").append(one.getMessage());
      if (one.getCause() != null) chain.append(" <- ");
    }
    return Map.of(
        "type", first.getClass().getSimpleName(),
        "message", String.valueOf(first.getMessage()),
        "code", "",
        "chain", chain.toString());
  }

  private void print(Object line) {
    out.println(JSON.valueToTree(line).toString());
  }
}
