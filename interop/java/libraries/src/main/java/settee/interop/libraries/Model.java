package settee.interop.libraries;

import java.io.Serializable;
import java.math.BigDecimal;
import java.util.*;

/** The application's own classes. */
public final class Model {
  public static class Item implements Serializable {
    long id = Long.MAX_VALUE;
    BigDecimal price = new BigDecimal("12.30");
  }

  public static class Account implements Serializable {
    String owner = "a";
  }

  public static class CreditAccount extends Account {
    BigDecimal limit = new BigDecimal("500.00");
  }

  public static class Audited implements Serializable {
    String id = "of the base class";
  }

  public static class Hiding extends Audited {
    String id = "of the subclass";
    transient String cache;
  }

  public abstract static class Tree<N extends Tree<N>> implements Serializable {
    N parent;
    List<N> children = new ArrayList<>();
  }

  public static class Category extends Tree<Category> {
    BigDecimal rate = new BigDecimal("0.190");
  }

  public interface Outcome<V, E> extends Serializable {}

  public static class Success<V> implements Outcome<V, Reason> {
    V value;
  }

  public static class Batch<V> implements Outcome<List<V>, Reason> {
    V first;
  }

  public interface Reason extends Serializable {}

  public enum StockReason implements Reason {
    SOLD_OUT,
    WITHDRAWN {}
  }

  public static class OtherReason implements Reason {
    String text = "other";
  }

  public record Money(BigDecimal amount, Currency currency) implements Serializable {}

  public record Pair<A, B>(A first, List<B> rest) implements Serializable {}

  public sealed interface Event<T> extends Serializable {}

  public record Created<T>(T subject, long at) implements Event<T> {}

  public record Deleted<T>() implements Event<T> {}

  /** A list with a field, as the pages of PageHelper are. */
  public static class CountedList<E> extends ArrayList<E> {
    long total;
  }

  public static class Token implements Serializable {
    String text = "t";

    Object writeReplace() {
      var form = new TokenForm();
      form.encoded = text;
      return form;
    }
  }

  public static class TokenForm implements Serializable {
    String encoded;

    Object readResolve() {
      var token = new Token();
      token.text = encoded;
      return token;
    }
  }

  /** Java reads a field with its declared class, and an item of a list without one. */
  public static class Fields implements Serializable {
    List<String> list;
    Set<String> set;
    Map<String, Item> map;
    List<Item> immutable;
    Date date;
  }
}
