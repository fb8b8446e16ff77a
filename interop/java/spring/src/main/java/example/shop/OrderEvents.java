package example.shop;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.spring.annotation.RocketMQTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionState;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.messaging.Message;

/** Commits the message about an order exactly if its purchase commits. */
@RocketMQTransactionListener
public class OrderEvents implements RocketMQLocalTransactionListener {
  private static final Logger log = LoggerFactory.getLogger(OrderEvents.class);

  /**
   * The orders whose row may still be inserted. With several instances, this set would have to be in
   * the database, because any instance may get a check.
   */
  final Set<String> running = ConcurrentHashMap.newKeySet();

  private final Purchases purchases;

  public OrderEvents(Purchases purchases) {
    this.purchases = purchases;
  }

  @Override
  public RocketMQLocalTransactionState executeLocalTransaction(Message message, Object order) {
    try {
      purchases.purchase((Order) order);
      return RocketMQLocalTransactionState.COMMIT;
    } catch (Purchases.DeclinedException declined) {
      return RocketMQLocalTransactionState.ROLLBACK;
    } catch (RuntimeException failure) {
      // The coordinator may have stored the commit before it failed.
      log.warn("the outcome of {} is unknown", order, failure);
      return RocketMQLocalTransactionState.UNKNOWN;
    }
  }

  @Override
  public RocketMQLocalTransactionState checkLocalTransaction(Message message) {
    String id = (String) message.getHeaders().get("orderId");
    if (running.contains(id)) return RocketMQLocalTransactionState.UNKNOWN;
    try {
      return purchases.isCommitted(id)
          ? RocketMQLocalTransactionState.COMMIT
          : RocketMQLocalTransactionState.ROLLBACK;
    } catch (RuntimeException failure) {
      log.info("the order {} is not decided yet: {}", id, failure.toString());
      return RocketMQLocalTransactionState.UNKNOWN;
    }
  }
}
