package settee.interop.libraries;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.sql.Timestamp;
import java.util.*;

/** Prints everything that a program can see of a value. The class of a collection is in «». */
final class Description {
  static String of(Object value) throws ReflectiveOperationException {
    return describe(value, List.of());
  }

  private static String describe(Object value, List<Object> ancestors)
      throws ReflectiveOperationException {
    if (value == null) return "null";
    for (int depth = 0; depth < ancestors.size(); depth++) {
      if (ancestors.get(depth) == value) return "^" + depth;
    }
    String name = value.getClass().getName().replaceAll(".*\\.", "");
    var parts = new ArrayList<Object>();
    if (value instanceof Collection<?> items) {
      name = (value instanceof Set ? "set«" : "list«") + name + "»";
      parts.addAll(items);
    } else if (value instanceof Map<?, ?> map) {
      name = "map«" + name + "»";
      // Hessian reads enum keys into a HashMap, whose order then differs between runs.
      boolean hasEnumKeys = map.keySet().stream().allMatch(key -> key instanceof Enum);
      Map<?, ?> entries = hasEnumKeys ? new TreeMap<Object, Object>(map) : map;
      entries.forEach((key, item) -> Collections.addAll(parts, key, item));
    } else if (value instanceof com.google.common.collect.Multimap<?, ?> map) parts.add(map.asMap());
    else if (value instanceof Object[] items) Collections.addAll(parts, items);
    else if (value instanceof Timestamp time) Collections.addAll(parts, time.getTime(), time.getNanos());
    else if (value instanceof Date date) parts.add(date.getTime());
    else if (value instanceof Enum || isOfJdk(value.getClass())) return name + " " + value;
    else addFields(value, parts);
    var path = new ArrayList<>(ancestors);
    path.add(value);
    var text = new StringJoiner(", ", name + "(", ")");
    for (Object part : parts) text.add(describe(part, path));
    return text.toString();
  }

  private static void addFields(Object value, List<Object> parts) throws IllegalAccessException {
    for (Class<?> owner = value.getClass(); !isOfJdk(owner); owner = owner.getSuperclass()) {
      for (Field field : owner.getDeclaredFields()) {
        if ((field.getModifiers() & (Modifier.STATIC | Modifier.TRANSIENT)) != 0) continue;
        field.setAccessible(true);
        parts.add(field.get(value));
      }
    }
  }

  private static boolean isOfJdk(Class<?> type) {
    return type.getName().startsWith("java.");
  }
}
