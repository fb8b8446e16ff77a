package example.shop;

import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;

/** Writes one receipt for each deduction that the stock service reports. */
@Service
@RocketMQMessageListener(topic = "deductions", consumerGroup = "receipts")
public class Receipts implements RocketMQListener<Order> {
  private final JdbcTemplate database;

  public Receipts(JdbcTemplate database) {
    this.database = database;
  }

  @Override
  public void onMessage(Order order) {
    database.update("INSERT INTO receipts (id) VALUES (?) ON CONFLICT DO NOTHING", order.id());
  }
}
