package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;

/** A push consumer. The properties `fails` and `holds` of a message control its listener. */
final class PushReceiver implements Receiver {
  private final DefaultMQPushConsumer consumer;
  private final BlockingQueue<Object> inbox = new LinkedBlockingQueue<>();
  private final CompletableFuture<Void> released = new CompletableFuture<>();
  private final boolean neverFails;
  private final int retryLevel;

  PushReceiver(JsonNode request) throws Exception {
    neverFails = request.path("neverFails").asBoolean();
    retryLevel = request.path("retryLevel").asInt();
    consumer = create(request);
    consumer.setMaxReconsumeTimes(request.path("maxRetries").asInt(-1));
    consumer.setSuspendCurrentQueueTimeMillis(100);
    if (request.path("isBroadcast").asBoolean()) {
      // The enum is in another package in each release.
      var models = consumer.getMessageModel().getDeclaringClass();
      consumer.setMessageModel(Enum.valueOf(models, "BROADCASTING"));
    }
    if (request.path("isOrderly").asBoolean()) {
      consumer.registerMessageListener((MessageListenerOrderly) this::consumeInOrder);
    } else {
      consumer.registerMessageListener((MessageListenerConcurrently) this::consumeConcurrently);
    }
    try {
      consumer.start();
    } catch (Exception refused) {
      // The client would otherwise go on pulling.
      consumer.shutdown();
      throw refused;
    }
  }

  /** Returns a consumer with its subscriptions, but without a listener. */
  static DefaultMQPushConsumer create(JsonNode request) throws Exception {
    var consumer = Release.createPushConsumer(request);
    RemotingPeer.configure(consumer, request);
    consumer.setConsumeFromWhere(Receiver.startOf(request));
    if (consumer.getConsumeFromWhere() == ConsumeFromWhere.CONSUME_FROM_TIMESTAMP) {
      consumer.setConsumeTimestamp(request.get("from").asText());
    }
    for (var topic : request.get("topics")) {
      consumer.subscribe(topic.asText(), Receiver.selectorOf(request));
    }
    return consumer;
  }

  private ConsumeOrderlyStatus consumeInOrder(
      List<MessageExt> messages, ConsumeOrderlyContext context) {
    return handle(messages.get(0))
        ? ConsumeOrderlyStatus.SUCCESS
        : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT;
  }

  private ConsumeConcurrentlyStatus consumeConcurrently(
      List<MessageExt> messages, ConsumeConcurrentlyContext context) {
    context.setDelayLevelWhenNextConsume(retryLevel);
    return handle(messages.get(0))
        ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
        : ConsumeConcurrentlyStatus.RECONSUME_LATER;
  }

  private boolean handle(MessageExt message) {
    inbox.add(Receiver.describe(message));
    if (neverFails) return true;
    if (message.getUserProperty("holds") != null) released.join();
    int failureCount = Integer.parseInt(Objects.toString(message.getUserProperty("fails"), "0"));
    return message.getReconsumeTimes() >= failureCount;
  }

  @Override
  public List<Object> take() throws InterruptedException {
    List<Object> messages = new ArrayList<>();
    var first = inbox.poll(WAIT_MS, TimeUnit.MILLISECONDS);
    if (first == null) return messages;
    messages.add(first);
    inbox.drainTo(messages);
    return messages;
  }

  Object release() {
    released.complete(null);
    return null;
  }

  @Override
  public void close() {
    consumer.shutdown();
    release();
  }
}
