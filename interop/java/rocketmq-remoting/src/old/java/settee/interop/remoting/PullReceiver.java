package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.common.message.MessageQueue;

/** A classic pull consumer of all queues of one topic. It commits only on request. */
final class PullReceiver implements Receiver {
  private final DefaultMQPullConsumer consumer;
  private final MessageSelector selector;
  private final Map<MessageQueue, Long> positions = new TreeMap<>();

  PullReceiver(JsonNode request) throws Exception {
    var topic = request.get("topics").get(0).asText();
    selector = Receiver.selectorOf(request);
    consumer =
        new DefaultMQPullConsumer(request.get("group").asText(), RemotingPeer.signerOf(request));
    RemotingPeer.configure(consumer, request);
    consumer.start();
    try {
      for (var queue : consumer.fetchSubscribeMessageQueues(topic)) {
        positions.put(queue, Math.max(consumer.fetchConsumeOffset(queue, true), 0));
      }
    } catch (Exception noRoute) {
      consumer.shutdown();
      throw noRoute;
    }
  }

  @Override
  public List<Object> take() throws Exception {
    List<Object> messages = new ArrayList<>();
    for (var position : positions.entrySet()) {
      var result = consumer.pull(position.getKey(), selector, position.getValue(), 32);
      position.setValue(result.getNextBeginOffset());
      if (result.getMsgFoundList() == null) continue;
      result.getMsgFoundList().forEach(message -> messages.add(Receiver.describe(message)));
    }
    if (messages.isEmpty()) Thread.sleep(WAIT_MS);
    return messages;
  }

  Object seek(JsonNode request) throws Exception {
    var queue = List.copyOf(positions.keySet()).get(request.get("queueId").asInt());
    long offset =
        switch (request.get("to").asText()) {
          case "first" -> consumer.minOffset(queue);
          case "end" -> consumer.maxOffset(queue);
          case "offset" -> request.get("at").asLong();
          case "time" -> consumer.searchOffset(queue, request.get("at").asLong());
          default -> throw new IllegalArgumentException("to");
        };
    positions.put(queue, offset);
    return null;
  }

  Object commit() throws Exception {
    for (var position : positions.entrySet()) {
      consumer.updateConsumeOffset(position.getKey(), position.getValue());
    }
    consumer.getDefaultMQPullConsumerImpl().getOffsetStore().persistAll(positions.keySet());
    return null;
  }

  @Override
  public void close() {
    consumer.shutdown();
  }
}
