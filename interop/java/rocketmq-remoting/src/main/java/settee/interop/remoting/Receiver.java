package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;

/** What the push consumer and the pull consumer have in common. */
interface Receiver extends AutoCloseable {
  /** How long {@link #take} waits for the first message. */
  int WAIT_MS = 1000;

  /** Returns the messages that have arrived since the last call. */
  List<Object> take() throws Exception;

  static MessageSelector selectorOf(JsonNode request) {
    if (request.has("sql")) return MessageSelector.bySql(request.get("sql").asText());
    return MessageSelector.byTag(request.path("tags").asText("*"));
  }

  static ConsumeFromWhere startOf(JsonNode request) {
    return switch (request.path("from").asText("first")) {
      case "first" -> ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET;
      case "last" -> ConsumeFromWhere.CONSUME_FROM_LAST_OFFSET;
      default -> ConsumeFromWhere.CONSUME_FROM_TIMESTAMP;
    };
  }

  static Object describe(MessageExt message) {
    var fields = new HashMap<String, Object>();
    fields.put("id", message.getMsgId());
    fields.put("topic", message.getTopic());
    fields.put("body", new String(message.getBody(), StandardCharsets.UTF_8));
    fields.put("tag", Objects.toString(message.getTags(), ""));
    fields.put("keys", Objects.toString(message.getKeys(), ""));
    fields.put("flag", message.getFlag());
    fields.put("properties", Map.copyOf(message.getProperties()));
    fields.put("queueId", message.getQueueId());
    fields.put("offset", (int) message.getQueueOffset());
    fields.put("retryCount", message.getReconsumeTimes());
    fields.put("bornAt", (double) message.getBornTimestamp());
    fields.put("storedAt", (double) message.getStoreTimestamp());
    fields.put("receivedAt", (double) System.currentTimeMillis());
    return fields;
  }
}
