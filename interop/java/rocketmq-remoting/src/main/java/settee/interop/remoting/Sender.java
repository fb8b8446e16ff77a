package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.MessageQueueSelector;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** A producer that can send in every mode. */
final class Sender implements AutoCloseable, TransactionListener {
  static final MessageQueueSelector BY_NUMBER =
      (queues, message, number) -> queues.get((int) number % queues.size());

  final TransactionMQProducer producer;
  private final boolean isUndecided;

  Sender(JsonNode request) throws Exception {
    isUndecided = request.path("isUndecided").asBoolean();
    producer = Release.createProducer(request);
    RemotingPeer.configure(producer, request);
    producer.setSendMsgTimeout(RemotingPeer.TIMEOUT_MS);
    producer.setTransactionListener(this);
    producer.start();
  }

  Object send(JsonNode request) throws Exception {
    List<Message> messages = new ArrayList<>();
    for (var fields : request.get("messages")) messages.add(build(fields));
    var first = messages.get(0);
    SendResult result =
        switch (request.get("mode").asText()) {
          case "sync" -> producer.send(first);
          case "twice" -> {
            producer.send(first, BY_NUMBER, 0);
            yield producer.send(first, BY_NUMBER, 0);
          }
          case "batch" -> producer.send(messages);
          case "selector" -> producer.send(first, BY_NUMBER, request.get("queue").asInt());
          case "transaction" -> producer.sendMessageInTransaction(first, null);
          case "async" -> sendAsync(first);
          case "oneWay" -> {
            producer.sendOneway(first);
            yield null;
          }
          default -> throw new IllegalArgumentException("mode");
        };
    if (result == null) return null;
    return Map.of(
        "status", result.getSendStatus().name(),
        "id", result.getMsgId(),
        "queueId", result.getMessageQueue().getQueueId(),
        "offset", (int) result.getQueueOffset(),
        "recallHandle", recallHandleOf(result));
  }

  private static Object recallHandleOf(SendResult result) throws Exception {
    try {
      return String.valueOf(SendResult.class.getMethod("getRecallHandle").invoke(result));
    } catch (NoSuchMethodException inRelease4) {
      return "";
    }
  }

  Object recall(JsonNode request) throws Exception {
    var recall = producer.getClass().getMethod("recallMessage", String.class, String.class);
    recall.invoke(producer, request.get("topic").asText(), request.get("handle").asText());
    return null;
  }

  private SendResult sendAsync(Message message) throws Exception {
    var result = new CompletableFuture<SendResult>();
    producer.send(
        message,
        new SendCallback() {
          @Override
          public void onSuccess(SendResult sent) {
            result.complete(sent);
          }

          @Override
          public void onException(Throwable error) {
            result.completeExceptionally(error);
          }
        });
    return result.get();
  }

  private static Message build(JsonNode fields) throws Exception {
    var body = fields.get("body").asText().repeat(fields.path("repeat").asInt(1));
    var message = new Message(fields.get("topic").asText(), body.getBytes(StandardCharsets.UTF_8));
    message.setFlag(fields.path("flag").asInt());
    if (fields.has("tag")) message.setTags(fields.get("tag").asText());
    List<String> keys = new ArrayList<>();
    fields.path("keys").forEach(key -> keys.add(key.asText()));
    if (!keys.isEmpty()) message.setKeys(keys);
    fields
        .path("properties")
        .fields()
        .forEachRemaining(one -> message.putUserProperty(one.getKey(), one.getValue().asText()));
    if (fields.has("shardingKey")) {
      message.putUserProperty("__SHARDINGKEY", fields.get("shardingKey").asText());
    }
    if (fields.has("delayLevel")) message.setDelayTimeLevel(fields.get("delayLevel").asInt());
    // Release 4 does not have these methods.
    var timers = Map.of("deliverAt", "setDeliverTimeMs", "delayMs", "setDelayTimeMs");
    for (var timer : timers.entrySet()) {
      if (!fields.has(timer.getKey())) continue;
      var setter = Message.class.getMethod(timer.getValue(), long.class);
      setter.invoke(message, fields.get(timer.getKey()).asLong());
    }
    return message;
  }

  @Override
  public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
    return stateOf(message.getUserProperty("outcome"));
  }

  @Override
  public LocalTransactionState checkLocalTransaction(MessageExt message) {
    return stateOf(isUndecided ? null : message.getUserProperty("checked"));
  }

  private static LocalTransactionState stateOf(String outcome) {
    if ("commit".equals(outcome)) return LocalTransactionState.COMMIT_MESSAGE;
    if ("rollback".equals(outcome)) return LocalTransactionState.ROLLBACK_MESSAGE;
    return LocalTransactionState.UNKNOW;
  }

  @Override
  public void close() {
    producer.shutdown();
  }
}
