package example.shop;

import org.springframework.beans.factory.annotation.Value;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.stereotype.Component;

/** The price is in Nacos, and may change while the application runs. */
@Component
@RefreshScope
public class Prices {
  @Value("${order.price}")
  private int price;

  public int current() {
    return price;
  }
}
