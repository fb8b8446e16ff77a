package example.shop;

import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;

@RestController
public class OrderController {
  private final RocketMQTemplate messages;
  private final OrderEvents events;
  private final Prices prices;

  public OrderController(RocketMQTemplate messages, OrderEvents events, Prices prices) {
    this.messages = messages;
    this.events = events;
    this.prices = prices;
  }

  @GetMapping("/price")
  public int price() {
    return prices.current();
  }

  @PostMapping("/orders")
  public String place(@RequestBody Order order) {
    var message = MessageBuilder.withPayload(order).setHeader("orderId", order.id()).build();
    events.running.add(order.id());
    try {
      var result = messages.sendMessageInTransaction("orders", message, order);
      return switch (result.getLocalTransactionState()) {
        case COMMIT_MESSAGE -> "placed";
        case ROLLBACK_MESSAGE -> "declined";
        default -> "unknown";
      };
    } finally {
      events.running.remove(order.id());
    }
  }
}
