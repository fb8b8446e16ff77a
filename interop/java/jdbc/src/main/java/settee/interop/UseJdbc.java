package settee.interop;

import java.math.BigDecimal;
import java.net.URI;
import java.sql.*;
import java.util.*;
import java.util.concurrent.Callable;

/** A JDBC driver as an application uses it. Each step prints its name and what it has seen. */
public class UseJdbc {
  private static final String ALL = "SELECT user_id, price, note, data, at, state FROM jdbc_item";
  private static Connection db;
  private static boolean isPostgres;

  public static void main(String[] words) throws Exception {
    URI uri = new URI(words[0]);
    isPostgres = uri.getScheme().startsWith("postgres");
    String base = (isPostgres ? "jdbc:postgresql://" : "jdbc:mysql://")
        + uri.getHost() + ":" + uri.getPort() + uri.getPath() + "?";
    String[] login = uri.getUserInfo().split(":");
    List<String> variants = isPostgres
        ? List.of("", "reWriteBatchedInserts=true&prepareThreshold=1")
        : List.of("", "rewriteBatchedStatements=true", "useServerPrepStmts=true&useCursorFetch=true");
    for (String options : variants) {
      try (Connection opened = DriverManager.getConnection(base + options, login[0], login[1])) {
        db = opened;
        String suffix = options.isEmpty() ? "" : ", " + options;
        step("batches and generated keys" + suffix, UseJdbc::batches);
        step("setMaxRows" + suffix, UseJdbc::maxRows);
        step("metadata" + suffix, UseJdbc::metadata);
        step("fetch size" + suffix, UseJdbc::fetchSize);
        step("transactions" + suffix, UseJdbc::transactions);
      }
    }
  }

  private static void step(String name, Callable<Object> work) {
    String seen;
    try {
      seen = work.call().toString();
      if (seen.length() > 600) seen = seen.substring(0, 500) + " ... " + seen.hashCode();
    } catch (Exception error) {
      seen = "ERROR " + error;
    }
    System.out.println(name + "\t" + seen.replaceAll("\\s+", " "));
  }

  private static Object batches() throws SQLException {
    Statement plain = db.createStatement();
    plain.execute("DROP TABLE IF EXISTS jdbc_item");
    if (isPostgres) plain.execute("DROP TYPE IF EXISTS jdbc_state; CREATE TYPE jdbc_state AS ENUM ('new')");
    plain.execute("CREATE TABLE jdbc_item (user_id int, price decimal(30, 4), note varchar(20), " + (isPostgres
        ? "id bigserial PRIMARY KEY, data bytea, at timestamp, state jdbc_state DEFAULT 'new')"
        : "id bigint AUTO_INCREMENT PRIMARY KEY, data blob, at datetime(6), state enum('new') DEFAULT 'new')"));
    PreparedStatement insert = db.prepareStatement(
        "INSERT INTO jdbc_item (user_id, price, note, data, at) VALUES (?, ?, ?, ?, ?)", new String[] {"id"});
    for (int n = 0; n < 20; n++) {
      insert.setInt(1, n % 6);
      insert.setBigDecimal(2, new BigDecimal("12345678901234567890.25").add(BigDecimal.valueOf(n)));
      insert.setString(3, n % 5 == 0 ? null : "é😀'\\" + n);
      insert.setBytes(4, new byte[] {0, -1, 39, 92, (byte) n});
      insert.setTimestamp(5, Timestamp.valueOf("2026-01-02 03:04:05.678901"));
      insert.addBatch();
    }
    insert.executeBatch();
    List<Object> seen = new ArrayList<>();
    PreparedStatement byId = db.prepareStatement(ALL + " WHERE id = ?");
    PreparedStatement update = db.prepareStatement("UPDATE jdbc_item SET price = price * 2 WHERE id = ?");
    for (ResultSet keys = insert.getGeneratedKeys(); keys.next();) {
      byId.setLong(1, keys.getLong(1));
      seen.add(rows(byId.executeQuery()));
      update.setLong(1, keys.getLong(1));
      update.addBatch();
    }
    return List.of(Arrays.toString(update.executeBatch()), seen);
  }

  private static Object maxRows() throws SQLException {
    List<Object> seen = new ArrayList<>();
    for (String sql : List.of(
        "SELECT user_id, sum(price), count(*) FROM jdbc_item GROUP BY 1 ORDER BY 2",
        "SELECT a.price FROM jdbc_item a JOIN jdbc_item b ON b.price = a.price + 2 ORDER BY 1 DESC",
        "SELECT price FROM jdbc_item WHERE user_id = 1 ORDER BY price",
        "SELECT price FROM jdbc_item ORDER BY price DESC LIMIT 3")) {
      for (int limit : new int[] {2, 0}) {
        PreparedStatement statement = db.prepareStatement(sql);
        statement.setMaxRows(limit);
        seen.add(rows(statement.executeQuery()));
      }
    }
    return seen;
  }

  private static Object metadata() throws SQLException {
    List<Object> seen = new ArrayList<>();
    PreparedStatement statement = db.prepareStatement(ALL + " WHERE user_id = ?");
    seen.add(columns(statement.getMetaData()));
    for (int user = 0; user < 6; user++) {
      statement.setInt(1, user);
      seen.add(columns(statement.executeQuery().getMetaData()));
    }
    ResultSet listed = db.getMetaData().getColumns(db.getCatalog(), null, "jdbc_item", "%");
    while (listed.next()) seen.add(listed.getString("COLUMN_NAME") + " " + listed.getString("TYPE_NAME"));
    return List.of(db.isValid(60), seen);
  }

  private static Object fetchSize() throws SQLException {
    db.setAutoCommit(false);
    PreparedStatement statement = db.prepareStatement(ALL + " ORDER BY price");
    statement.setFetchSize(3);
    PreparedStatement update = db.prepareStatement("UPDATE jdbc_item SET note = 'seen' WHERE price = ?");
    List<Object> seen = new ArrayList<>();
    for (ResultSet rows = statement.executeQuery(); rows.next();) {
      update.setBigDecimal(1, rows.getBigDecimal(2));
      seen.add(rows.getString(2) + " " + update.executeUpdate());
    }
    db.setAutoCommit(true);
    return seen;
  }

  private static Object transactions() throws SQLException {
    Statement plain = db.createStatement();
    // The strictest level that works across shards.
    boolean isPostgres = db.getMetaData().getDatabaseProductName().equals("PostgreSQL");
    db.setTransactionIsolation(
        isPostgres ? Connection.TRANSACTION_REPEATABLE_READ : Connection.TRANSACTION_SERIALIZABLE);
    db.setAutoCommit(false);
    plain.executeUpdate("UPDATE jdbc_item SET price = price + 1");
    Savepoint savepoint = db.setSavepoint();
    plain.executeUpdate("DELETE FROM jdbc_item");
    db.rollback(savepoint);
    db.commit();
    db.setReadOnly(true);
    List<String> seen = rows(plain.executeQuery(ALL + " ORDER BY price"));
    db.commit();
    return List.of(db.getTransactionIsolation(), seen);
  }

  private static List<String> rows(ResultSet rows) throws SQLException {
    List<String> all = new ArrayList<>();
    while (rows.next()) {
      Object[] cells = new Object[rows.getMetaData().getColumnCount()];
      for (int at = 0; at < cells.length; at++) cells[at] = rows.getObject(at + 1);
      all.add(Arrays.deepToString(cells));
    }
    return all;
  }

  private static List<String> columns(ResultSetMetaData columns) throws SQLException {
    List<String> all = new ArrayList<>();
    for (int at = 1; at <= columns.getColumnCount(); at++) {
      all.add(columns.getColumnLabel(at) + " " + columns.getColumnTypeName(at));
    }
    return all;
  }
}
