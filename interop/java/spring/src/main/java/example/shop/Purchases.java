package example.shop;

import org.apache.seata.spring.annotation.GlobalLock;
import org.apache.seata.spring.annotation.GlobalTransactional;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;

@Service
public class Purchases {
  public static class DeclinedException extends RuntimeException {}

  private final JdbcTemplate database;
  private final StockClient stock;
  private final Prices prices;

  public Purchases(JdbcTemplate database, StockClient stock, Prices prices) {
    this.database = database;
    this.stock = stock;
    this.prices = prices;
  }

  @GlobalTransactional(name = "purchase", timeoutMills = 120_000)
  public void purchase(Order order) {
    int total = prices.current() * order.quantity();
    database.update("INSERT INTO orders (id, total) VALUES (?, ?)", order.id(), total);
    stock.deduct(order);
    // The budget is checked last, so that a declined purchase has changes to undo in both services.
    if (total > order.budget()) throw new DeclinedException();
  }

  /** Throws while the order's global transaction may still roll back. */
  @GlobalLock
  public boolean isCommitted(String id) {
    return !database.queryForList("SELECT id FROM orders WHERE id = ? FOR UPDATE", id).isEmpty();
  }
}
