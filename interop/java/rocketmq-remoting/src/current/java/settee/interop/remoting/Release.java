package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.MixAll;

/** The calls that 4.4.0 does not have. */
final class Release {
  static synchronized TransactionMQProducer createProducer(JsonNode request) {
    // The setter differs between 4.9 and 5, but both read this property in the constructor.
    System.setProperty(MixAll.MESSAGE_COMPRESS_TYPE, request.path("compression").asText("ZLIB"));
    return new TransactionMQProducer(
        request.path("namespace").textValue(),
        request.get("group").asText(),
        RemotingPeer.signerOf(request),
        request.path("isTraced").asBoolean(),
        null);
  }

  static DefaultMQPushConsumer createPushConsumer(JsonNode request) {
    return new DefaultMQPushConsumer(
        request.path("namespace").textValue(),
        request.get("group").asText(),
        RemotingPeer.signerOf(request),
        new AllocateMessageQueueAveragely(),
        request.path("isTraced").asBoolean(),
        null);
  }

  static void configure(ClientConfig client, JsonNode request) {
    client.setMqClientApiTimeout(RemotingPeer.TIMEOUT_MS);
    if (request.has("namespace")) client.setNamespace(request.get("namespace").asText());
  }

  static void awaitListenersAtShutdown(DefaultMQPushConsumer consumer) {
    consumer.setAwaitTerminationMillisWhenShutdown(RemotingPeer.TIMEOUT_MS);
  }
}
