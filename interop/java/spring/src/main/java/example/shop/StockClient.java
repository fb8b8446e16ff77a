package example.shop;

import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;

@FeignClient("stock")
public interface StockClient {
  @PostMapping("/deductions")
  void deduct(@RequestBody Order order);
}
