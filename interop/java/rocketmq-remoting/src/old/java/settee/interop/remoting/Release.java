package settee.interop.remoting;

import com.fasterxml.jackson.databind.JsonNode;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.TransactionMQProducer;

/** Creates the clients of 4.4.0, which has neither namespaces nor a choice of compression. */
final class Release {
  static TransactionMQProducer createProducer(JsonNode request) {
    return new TransactionMQProducer(request.get("group").asText(), RemotingPeer.signerOf(request));
  }

  static DefaultMQPushConsumer createPushConsumer(JsonNode request) {
    return new DefaultMQPushConsumer(
        request.get("group").asText(),
        RemotingPeer.signerOf(request),
        new AllocateMessageQueueAveragely(),
        request.path("isTraced").asBoolean(),
        null);
  }

  static void configure(ClientConfig client, JsonNode request) {
    if (!client.isVipChannelEnabled()) throw new IllegalStateException("the VIP channel is off");
  }

  static void awaitListenersAtShutdown(DefaultMQPushConsumer consumer) {
    throw new UnsupportedOperationException("the benchmark needs a later release");
  }
}
