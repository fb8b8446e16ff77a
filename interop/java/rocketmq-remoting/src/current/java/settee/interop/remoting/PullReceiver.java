package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.common.message.MessageQueue;

/** A lite pull consumer of one topic. It commits only on request. */
final class PullReceiver implements Receiver {
  private final DefaultLitePullConsumer consumer;
  private final String topic;

  PullReceiver(JsonNode request) throws Exception {
    topic = request.get("topics").get(0).asText();
    consumer =
        new DefaultLitePullConsumer(request.get("group").asText(), RemotingPeer.signerOf(request));
    RemotingPeer.configure(consumer, request);
    consumer.setAutoCommit(false);
    consumer.setConsumeFromWhere(Receiver.startOf(request));
    boolean isAssigned = request.path("isAssigned").asBoolean();
    if (!isAssigned) consumer.subscribe(topic, Receiver.selectorOf(request));
    consumer.start();
    try {
      if (isAssigned) consumer.assign(consumer.fetchMessageQueues(topic));
    } catch (Exception noRoute) {
      consumer.shutdown();
      throw noRoute;
    }
  }

  @Override
  public List<Object> take() {
    return consumer.poll(WAIT_MS).stream().map(Receiver::describe).toList();
  }

  Object seek(JsonNode request) throws Exception {
    var queue = findQueue(request.get("queueId").asInt());
    switch (request.get("to").asText()) {
      case "first" -> consumer.seekToBegin(queue);
      case "end" -> consumer.seekToEnd(queue);
      case "offset" -> consumer.seek(queue, request.get("at").asLong());
      case "time" ->
          consumer.seek(queue, consumer.offsetForTimestamp(queue, request.get("at").asLong()));
      default -> throw new IllegalArgumentException("to");
    }
    return null;
  }

  private MessageQueue findQueue(int id) throws Exception {
    var queues = consumer.fetchMessageQueues(topic).stream();
    return queues.filter(queue -> queue.getQueueId() == id).findFirst().orElseThrow();
  }

  Object commit() {
    consumer.commitSync();
    return null;
  }

  @Override
  public void close() {
    consumer.shutdown();
  }
}
