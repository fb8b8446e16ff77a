package settee.interop.libraries;

import com.baomidou.mybatisplus.core.metadata.OrderItem;
import com.baomidou.mybatisplus.extension.plugins.pagination.Page;
import com.google.common.collect.*;
import java.sql.Timestamp;
import java.util.*;
import org.springframework.data.domain.Sort;
import settee.interop.libraries.Model.*;

/** Builds the values of {@link Values} that need more than one expression. */
final class Samples {
  @SafeVarargs
  static <T> List<T> list(T... items) {
    return new ArrayList<>(Arrays.asList(items));
  }

  static <T> List<T> twice(T item) {
    return list(item, item);
  }

  @SafeVarargs
  static <K, V> LinkedHashMap<K, V> ordered(V value, K... keys) {
    var map = new LinkedHashMap<K, V>();
    for (K key : keys) map.put(key, value);
    return map;
  }

  static Page<Item> plusPage(Page<Item> page) {
    return page.setRecords(list(new Item())).addOrder(OrderItem.desc("price"));
  }

  static Sort sort() {
    return Sort.by(Sort.Order.desc("price").nullsLast(), Sort.Order.asc("id").ignoreCase());
  }

  static Category createCategory() {
    var root = new Category();
    root.children.add(new Category());
    root.children.get(0).parent = root;
    return root;
  }

  static Success<Item> createSuccess() {
    var success = new Success<Item>();
    success.value = new Item();
    return success;
  }

  static Batch<Item> createBatch() {
    var batch = new Batch<Item>();
    batch.first = new Item();
    return batch;
  }

  static CountedList<Item> createCountedList() {
    var items = new CountedList<Item>();
    items.add(new Item());
    items.total = 31;
    return items;
  }

  static Fields createFields() {
    var fields = new Fields();
    fields.list = new LinkedList<>(List.of("b", "a"));
    fields.set = new LinkedHashSet<>(List.of("b", "a"));
    fields.map = ordered(new Item(), "b", "2", "1");
    fields.immutable = ImmutableList.of(new Item());
    fields.date = new Timestamp(1001);
    return fields;
  }
}
