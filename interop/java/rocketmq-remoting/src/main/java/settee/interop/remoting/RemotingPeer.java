package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.remoting.RPCHook;
import settee.interop.Control;

/** Runs the requests of interop/suites/remoting/clients.ts and of the mq benchmark. */
public final class RemotingPeer {
  /** The time limit of a client's requests. The default of 3 s is too short for a busy machine. */
  static final int TIMEOUT_MS = 60_000;

  private static final Map<String, AutoCloseable> CLIENTS = new ConcurrentHashMap<>();

  public static void main(String[] arguments) throws Exception {
    var control = new Control();
    control.on("producer", request -> add(request, new Sender(request)));
    control.on("push", request -> add(request, new PushReceiver(request)));
    control.on("pull", request -> add(request, new PullReceiver(request)));
    control.on("send", request -> find(request, Sender.class).send(request));
    control.on("recall", request -> find(request, Sender.class).recall(request));
    control.on("take", request -> Map.of("messages", find(request, Receiver.class).take()));
    control.on("seek", request -> find(request, PullReceiver.class).seek(request));
    control.on("commit", request -> find(request, PullReceiver.class).commit());
    control.on("release", request -> find(request, PushReceiver.class).release());
    control.on("close", RemotingPeer::close);
    control.on("sendLoad", request -> Traffic.send(find(request, Sender.class).producer, request));
    control.on("consumeLoad", Traffic::consume);
    control.serve();
  }

  /** Each client gets its own instance name, and so its own connections. */
  static void configure(ClientConfig client, JsonNode request) {
    client.setNamesrvAddr(request.get("address").asText());
    client.setInstanceName(request.get("name").asText());
    client.setUseTLS(request.path("isTls").asBoolean());
    Release.configure(client, request);
    if (!request.has("intervalMs")) return;
    int intervalMs = request.get("intervalMs").asInt();
    client.setPollNameServerInterval(intervalMs);
    client.setHeartbeatBrokerInterval(intervalMs);
    client.setPersistConsumerOffsetInterval(intervalMs);
  }

  static RPCHook signerOf(JsonNode request) {
    if (!request.hasNonNull("accessKey")) return null;
    return new AclClientRPCHook(
        new SessionCredentials(request.get("accessKey").asText(), request.get("secret").asText()));
  }

  private static Object add(JsonNode request, AutoCloseable client) {
    CLIENTS.put(request.get("name").asText(), client);
    return null;
  }

  private static <T> T find(JsonNode request, Class<T> kind) {
    return kind.cast(CLIENTS.get(request.get("name").asText()));
  }

  private static Object close(JsonNode request) throws Exception {
    var client = CLIENTS.remove(request.get("name").asText());
    if (client != null) client.close();
    return null;
  }
}
