package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Map;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.tools.command.MQAdminStartup;
import settee.interop.Control;

/** Runs commands of mqadmin, one at a time, and returns what they print. */
public final class AdminPeer {
  public static void main(String[] arguments) throws Exception {
    var control = new Control();
    control.on("mqadmin", AdminPeer::runCommand);
    control.on("lookUp", AdminPeer::lookUp);
    control.serve();
  }

  private static synchronized Object runCommand(JsonNode request) throws Exception {
    forgetCommands();
    Files.writeString(
        Path.of(System.getProperty("rocketmq.home.dir"), "conf", "tools.yml"),
        "accessKey: " + request.get("accessKey") + "\nsecretKey: " + request.get("secret"));
    var words = new ArrayList<String>();
    request.get("words").forEach(word -> words.add(word.asText()));
    var output = new ByteArrayOutputStream();
    var capture = new PrintStream(output, true, StandardCharsets.UTF_8);
    PrintStream out = System.out;
    PrintStream err = System.err;
    System.setOut(capture);
    System.setErr(capture);
    try {
      MQAdminStartup.main(words.toArray(String[]::new));
    } finally {
      System.setOut(out);
      System.setErr(err);
    }
    return Map.of("output", output.toString(StandardCharsets.UTF_8));
  }

  /** The queries that applications make through a producer. */
  @SuppressWarnings("deprecation")
  private static Object lookUp(JsonNode request) throws Exception {
    var producer = new DefaultMQProducer("look-up", signerOf(request));
    var topic = request.get("topic").asText();
    producer.setNamesrvAddr(request.get("address").asText());
    producer.start();
    try {
      var found = producer.queryMessage(topic, request.get("key").asText(), 32, 0, Long.MAX_VALUE);
      return Map.of(
          "byKey", found.getMessageList().stream().map(AdminPeer::bodyOf).sorted().toList(),
          "byId", bodyOf(producer.viewMessage(topic, request.get("offsetId").asText())));
    } finally {
      producer.shutdown();
    }
  }

  private static String bodyOf(MessageExt message) {
    return new String(message.getBody(), StandardCharsets.UTF_8);
  }

  private static RPCHook signerOf(JsonNode request) {
    return new AclClientRPCHook(
        new SessionCredentials(request.get("accessKey").asText(), request.get("secret").asText()));
  }

  /** A command may keep its stopped client, so each run gets new commands, as in a new process. */
  private static void forgetCommands() throws IllegalAccessException {
    for (var field : MQAdminStartup.class.getDeclaredFields()) {
      field.setAccessible(true);
      if (field.get(null) instanceof ArrayList<?> commands) commands.clear();
    }
  }
}
