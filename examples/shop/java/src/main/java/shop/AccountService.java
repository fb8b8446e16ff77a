package shop;

/** The Java form of {@code accountContract} in the shop's contracts.ts. */
public interface AccountService {
  /** Returns the new balance, in cents. */
  int debit(String orderId, String userId, int amount, int delayMs);

  /** Returns the new balance. A negative amount takes a refund back. */
  int refund(String orderId, String userId, int amount);
}
