package shop;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.UUID;
import javax.sql.DataSource;

/**
 * Does what services/account.ts does. Seata's filter for SOFARPC binds the caller's transaction, so
 * the card payment and the statements become its branches.
 */
public class Accounts implements AccountService {
  private final DataSource database;
  private final Card card;

  Accounts(DataSource database, Card card) {
    this.database = database;
    this.card = card;
  }

  @Override
  public int debit(String orderId, String userId, int amount, int delayMs) {
    // The shop counts these lines for its field javaCalls.
    System.out.println("call");
    card.hold(null, orderId, userId, amount);
    try {
      int balance = inTransaction(connection -> withdraw(connection, orderId, userId, amount));
      Thread.sleep(delayMs);
      return balance;
    } catch (SQLException | InterruptedException error) {
      throw new IllegalStateException("the debit of " + orderId + " failed", error);
    }
  }

  @Override
  public int refund(String orderId, String userId, int amount) {
    System.out.println("call");
    try {
      return inTransaction(connection -> deposit(connection, orderId, userId, amount));
    } catch (SQLException error) {
      throw new IllegalStateException("the refund of " + orderId + " failed", error);
    }
  }

  private interface Booking {
    int run(Connection connection) throws SQLException;
  }

  private int inTransaction(Booking booking) throws SQLException {
    try (Connection connection = database.getConnection()) {
      connection.setAutoCommit(false);
      try {
        int balance = booking.run(connection);
        connection.commit();
        return balance;
      } catch (SQLException | RuntimeException error) {
        connection.rollback();
        throw error;
      }
    }
  }

  private static int withdraw(Connection connection, String orderId, String userId, int amount)
      throws SQLException {
    String update = "UPDATE accounts SET balance = balance - ? WHERE user_id = ? AND balance >= ?";
    try (PreparedStatement statement = prepare(connection, update, amount, userId, amount)) {
      if (statement.executeUpdate() != 1) {
        throw new ShopException(
            "SHOP_NOT_ENOUGH_MONEY", "user \"" + userId + "\" cannot pay " + amount + " cents");
      }
    }
    String insert = "INSERT INTO account_entries (order_id, user_id, amount) VALUES (?, ?, ?)";
    try (PreparedStatement statement = prepare(connection, insert, orderId, userId, amount)) {
      statement.executeUpdate();
    }
    return readBalance(connection, userId);
  }

  private static int deposit(Connection connection, String orderId, String userId, int amount)
      throws SQLException {
    String update = "UPDATE accounts SET balance = balance + ? WHERE user_id = ?";
    try (PreparedStatement statement = prepare(connection, update, amount, userId)) {
      statement.executeUpdate();
    }
    String insert = "INSERT INTO refunds (refund_id, order_id, amount) VALUES (?, ?, ?)";
    String refundId = UUID.randomUUID().toString();
    try (PreparedStatement statement = prepare(connection, insert, refundId, orderId, amount)) {
      statement.executeUpdate();
    }
    return readBalance(connection, userId);
  }

  private static int readBalance(Connection connection, String userId) throws SQLException {
    String select = "SELECT balance FROM accounts WHERE user_id = ?";
    try (PreparedStatement statement = prepare(connection, select, userId);
        ResultSet rows = statement.executeQuery()) {
      rows.next();
      return rows.getInt(1);
    }
  }

  private static PreparedStatement prepare(Connection connection, String sql, Object... values)
      throws SQLException {
    PreparedStatement statement = connection.prepareStatement(sql);
    for (int index = 0; index < values.length; index++) statement.setObject(index + 1, values[index]);
    return statement;
  }
}
