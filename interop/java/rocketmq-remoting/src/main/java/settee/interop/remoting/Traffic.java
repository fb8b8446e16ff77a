package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;

/** The load of the mq benchmark. Each method returns a count of messages and their duration. */
final class Traffic {
  /** Keeps `inFlight` sends going until `durationMs` or `count` is reached. */
  static Object send(DefaultMQProducer producer, JsonNode request) throws Throwable {
    var body = new byte[request.get("bodyBytes").asInt()];
    new Random(1).nextBytes(body);
    var topic = request.get("topic").asText();
    int inFlight = request.get("inFlight").asInt();
    int queueCount = request.get("queueCount").asInt();
    int maxCount = request.path("count").asInt(Integer.MAX_VALUE);
    var slots = new Semaphore(inFlight);
    var failure = new AtomicReference<Throwable>();
    var callback = createCallback(slots, failure);
    var queues = producer.fetchPublishMessageQueues(topic).subList(0, queueCount);
    long startNs = System.nanoTime();
    long endNs = startNs + request.path("durationMs").asLong(3_600_000) * 1_000_000;
    int count = 0;
    for (; count < maxCount && System.nanoTime() < endNs && failure.get() == null; count++) {
      slots.acquire();
      producer.send(new Message(topic, body), queues.get(count % queueCount), callback);
    }
    slots.acquire(inFlight);
    if (failure.get() != null) throw failure.get();
    return describe(count, startNs);
  }

  private static SendCallback createCallback(Semaphore slots, AtomicReference<Throwable> failure) {
    return new SendCallback() {
      @Override
      public void onSuccess(SendResult result) {
        if (result.getSendStatus() == SendStatus.SEND_OK) slots.release();
        else onException(new IllegalStateException(result.toString()));
      }

      @Override
      public void onException(Throwable error) {
        failure.set(error);
        slots.release();
      }
    };
  }

  /** Consumes `count` messages with a new push consumer, which then commits and stops. */
  static Object consume(JsonNode request) throws Exception {
    int count = request.get("count").asInt();
    var remaining = new CountDownLatch(count);
    var startNs = new AtomicLong();
    var consumer = PushReceiver.create(request);
    int batchSize = request.get("batchSize").asInt();
    consumer.setPullBatchSize(batchSize);
    consumer.setConsumeMessageBatchMaxSize(batchSize);
    Release.awaitListenersAtShutdown(consumer);
    consumer.registerMessageListener(
        (MessageListenerConcurrently)
            (messages, context) -> {
              startNs.compareAndSet(0, System.nanoTime());
              messages.forEach(message -> remaining.countDown());
              return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
    consumer.start();
    remaining.await();
    var result = describe(count, startNs.get());
    consumer.shutdown();
    return result;
  }

  private static Object describe(int count, long startNs) {
    return Map.of("count", count, "elapsedMs", (System.nanoTime() - startNs) / 1e6);
  }
}
