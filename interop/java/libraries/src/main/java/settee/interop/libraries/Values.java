package settee.interop.libraries;

import static settee.interop.libraries.Samples.*;

import com.baomidou.mybatisplus.core.metadata.IPage;
import com.baomidou.mybatisplus.extension.plugins.pagination.Page;
import com.baomidou.mybatisplus.extension.plugins.pagination.PageDTO;
import com.google.common.collect.*;
import com.google.common.collect.Range;
import java.math.BigDecimal;
import java.sql.Time;
import java.sql.Timestamp;
import java.time.*;
import java.util.*;
import java.util.concurrent.*;
import org.springframework.data.domain.*;
import settee.interop.libraries.Model.*;

/** The interface that is imported. Each method has a type, and returns a value of that type. */
public interface Values {
  // MyBatis-Plus
  default IPage<Item> plusInterface() { return plusPage(new Page<>(2, 10, 31)); }
  default Page<Item> plusClass() { return plusPage(new Page<>(2, 10, 31)); }
  default Page<Item> plusSubclass() { return plusPage(new PageDTO<>(2, 10, 31)); }
  default IPage<? extends Item> plusWildcard() { return plusPage(new Page<>()); }
  default IPage<Map<String, BigDecimal>> plusMaps() {
    return new Page<Map<String, BigDecimal>>().setRecords(list(ordered(BigDecimal.TEN, "b", "a")));
  }

  // Spring Data
  default org.springframework.data.domain.Page<Item> springPage() {
    return new PageImpl<>(list(new Item()), PageRequest.of(1, 1, sort()), 9);
  }
  default PageImpl<Item> springPageClass() {
    return new PageImpl<>(list(new Item()), PageRequest.of(1, 1), 9);
  }
  default org.springframework.data.domain.Page<Item> springUnpaged() {
    return new PageImpl<>(list(new Item()));
  }
  default Slice<Item> springSlice() {
    return new SliceImpl<>(list(new Item()), PageRequest.of(0, 1, sort()), true);
  }
  default Pageable springPageable() { return PageRequest.of(3, 20, sort()); }
  default Sort springSort() { return sort(); }
  default Sort springUnsorted() { return Sort.unsorted(); }

  // Guava, where the JDK's interface is declared
  default List<Item> guavaList() { return ImmutableList.of(new Item(), new Item()); }
  default List<String> guavaEmptyList() { return ImmutableList.of(); }
  default List<String> guavaSingleList() { return ImmutableList.of("a"); }
  default List<String> guavaSubList() { return ImmutableList.of("a", "b", "c").subList(1, 3).reverse(); }
  default List<String> guavaSetAsList() { return ImmutableSet.of("b", "a").asList(); }
  default Set<Long> guavaSet() { return ImmutableSet.of(3L, 1L, 2L); }
  default Set<String> guavaSortedSet() {
    return ImmutableSortedSet.<String>reverseOrder().add("a", "b").build();
  }
  default SortedSet<Long> guavaReversedSet() { return ImmutableSortedSet.of(1L, 3L).descendingSet(); }
  default Set<StockReason> guavaEnumSet() {
    return Sets.immutableEnumSet(StockReason.SOLD_OUT, StockReason.WITHDRAWN);
  }
  default Set<String> guavaKeySet() { return ImmutableMap.of("b", 1, "a", 2).keySet(); }
  default Collection<Long> guavaValues() { return ImmutableMap.of("b", 1L, "a", 2L).values(); }
  default Collection<String> guavaMultiset() { return ImmutableMultiset.of("b", "a", "b"); }
  default Map<String, Item> guavaMap() { return ImmutableMap.of("b", new Item(), "a", new Item()); }
  default Map<String, Item> guavaEmptyMap() { return ImmutableMap.of(); }
  default Map<Long, Item> guavaSingleMap() { return ImmutableMap.of(1L, new Item()); }
  default Map<Long, String> guavaSortedMap() { return ImmutableSortedMap.of(2L, "b", 1L, "a"); }
  default Map<StockReason, Long> guavaEnumMap() {
    return Maps.immutableEnumMap(Map.of(StockReason.SOLD_OUT, 1L, StockReason.WITHDRAWN, 2L));
  }
  default List<List<Item>> guavaShared() { return twice(ImmutableList.of(new Item())); }
  default Object guavaUntyped() {
    return ImmutableMap.of("a", ImmutableList.of(1L), "b", ImmutableSet.of(2L));
  }

  // Guava, where its own class is declared
  default ImmutableList<Item> immutableList() { return ImmutableList.of(new Item(), new Item()); }
  default List<ImmutableList<Item>> immutableShared() { return twice(ImmutableList.of(new Item())); }
  default ImmutableCollection<Long> immutableCollection() { return ImmutableList.of(2L, 1L); }
  default ImmutableSet<Long> immutableSet() { return ImmutableSet.of(3L, 1L); }
  default ImmutableSortedSet<Long> immutableSortedSet() { return ImmutableSortedSet.of(3L, 1L); }
  default ImmutableSortedSet<Long> immutableReversedSet() {
    return ImmutableSortedSet.<Long>reverseOrder().add(1L, 3L).build();
  }
  default ImmutableMap<String, Item> immutableMap() {
    return ImmutableMap.of("2", new Item(), "1", new Item());
  }
  default ImmutableBiMap<String, Long> immutableBiMap() { return ImmutableBiMap.of("b", 1L, "a", 2L); }
  default ImmutableSortedMap<Long, String> immutableSortedMap() {
    return ImmutableSortedMap.of(2L, "b", 1L, "a");
  }
  default ImmutableMultiset<String> immutableMultiset() { return ImmutableMultiset.of("b", "a", "b"); }
  default Multiset<String> multiset() { return HashMultiset.create(List.of("a", "a")); }
  default BiMap<String, Long> biMap() { return HashBiMap.create(Map.of("a", 1L)); }
  default Multimap<String, Item> multimap() {
    return ArrayListMultimap.create(ImmutableListMultimap.of("a", new Item()));
  }
  default SetMultimap<String, Long> setMultimap() {
    return HashMultimap.create(ImmutableListMultimap.of("a", 1L));
  }
  default ImmutableListMultimap<String, Item> immutableMultimap() {
    return ImmutableListMultimap.of("a", new Item());
  }
  default Table<String, String, Long> table() {
    return HashBasedTable.create(ImmutableTable.of("r", "c", 1L));
  }
  default ImmutableTable<String, String, Long> immutableTable() { return ImmutableTable.of("r", "c", 1L); }
  default com.google.common.base.Optional<Item> present() {
    return com.google.common.base.Optional.of(new Item());
  }
  default com.google.common.base.Optional<Item> absent() { return com.google.common.base.Optional.absent(); }
  default Range<BigDecimal> range() { return Range.closedOpen(new BigDecimal("1.50"), BigDecimal.TEN); }
  default Range<Long> openRange() { return Range.atLeast(5L); }

  // Records
  default Money money() { return new Money(new BigDecimal("1E+3"), Currency.getInstance("CNY")); }
  default Pair<Long, Item> pair() { return new Pair<>(1L, list(new Item())); }
  default List<Event<Item>> events() { return list(new Created<>(new Item(), 7), new Deleted<>()); }

  // Subclasses and generics
  default List<Account> accounts() { return list(new Account(), new CreditAccount()); }
  default Hiding hiding() { return new Hiding(); }
  default Category category() { return createCategory(); }
  default Tree<?> anyTree() { return createCategory(); }
  default Outcome<Item, Reason> success() { return createSuccess(); }
  default Outcome<List<Item>, Reason> batch() { return createBatch(); }
  default List<Reason> reasons() {
    return list(StockReason.SOLD_OUT, new OtherReason(), StockReason.WITHDRAWN, StockReason.SOLD_OUT);
  }
  default List<? super Item> lowerBound() { return list(new Item()); }
  default Token token() { return new Token(); }
  default CountedList<Item> countedList() { return createCountedList(); }
  default Fields fields() { return createFields(); }

  // The collections of the JDK
  default Map<String, Long> linkedMap() { return ordered(1L, "b", "2025", "2024", "a"); }
  default LinkedHashMap<String, Long> declaredLinkedMap() { return ordered(1L, "2025", "2024"); }
  default SortedMap<String, Long> sortedMap() { return new TreeMap<>(ordered(1L, "10", "9")); }
  default Map<Long, String> treeMap() { return new TreeMap<>(Map.of(100L, "a", 17L, "b")); }
  default Map<String, Long> concurrentMap() { return new ConcurrentHashMap<>(Map.of("a", 1L)); }
  default Map<String, Long> unmodifiableMap() { return Collections.unmodifiableMap(ordered(1L, "b", "a")); }
  default Map<String, Long> singletonMap() { return Collections.singletonMap("a", 1L); }
  default Map<String, Long> mapOf() { return Map.of("a", 1L); }
  default Map<StockReason, Long> enumMap() { return new EnumMap<>(Map.of(StockReason.SOLD_OUT, 1L)); }
  default EnumMap<StockReason, Long> declaredEnumMap() {
    return new EnumMap<>(Map.of(StockReason.SOLD_OUT, 1L));
  }
  default Map<String, Long> nullStringKey() { return new HashMap<>(ordered(1L, null, "a")); }
  default Map<Long, Long> nullLongKey() { return new HashMap<>(ordered(1L, null, 2L)); }
  default Map<String, Long> orderedNullKey() { return ordered(1L, "2", null, "1"); }
  default Set<String> linkedSet() { return new LinkedHashSet<>(List.of("b", "a")); }
  default Set<Long> treeSet() { return new TreeSet<>(List.of(100L, 17L)); }
  default Set<StockReason> enumSet() { return EnumSet.allOf(StockReason.class); }
  default Set<String> unmodifiableSet() {
    return Collections.unmodifiableSet(new LinkedHashSet<>(List.of("b", "a")));
  }
  default Set<String> setOf() { return Set.of("a"); }
  default Collection<String> setAsCollection() { return new LinkedHashSet<>(List.of("b", "a")); }
  default List<String> linkedList() { return new LinkedList<>(List.of("b", "a")); }
  default List<String> copyOnWriteList() { return new CopyOnWriteArrayList<>(List.of("b", "a")); }
  default List<String> asList() { return Arrays.asList("b", "a"); }
  default List<String> emptyList() { return Collections.emptyList(); }
  default List<String> unmodifiableList() { return Collections.unmodifiableList(list("b", "a")); }
  default List<String> synchronizedList() { return Collections.synchronizedList(list("b", "a")); }
  default List<String> listOf() { return List.of("b", "a"); }
  default List<String> streamToList() { return List.of("b", "a").stream().toList(); }
  default Deque<String> deque() { return new ArrayDeque<>(List.of("b", "a")); }
  default BlockingQueue<String> blockingQueue() { return new LinkedBlockingQueue<>(List.of("b", "a")); }
  default ConcurrentNavigableMap<Long, String> skipListMap() {
    return new ConcurrentSkipListMap<>(Map.of(1L, "a"));
  }

  // Times and numbers
  default List<Date> distantDates() {
    return list(new Date(Long.MAX_VALUE), new Date(Long.MIN_VALUE), new Date(8_640_000_000_000_001L));
  }
  default Timestamp distantTimestamp() { return new Timestamp(Long.MAX_VALUE); }
  default Timestamp timestamp() { return Timestamp.from(Instant.ofEpochSecond(1, 123_456_789)); }
  default List<Date> sqlDates() {
    return list(new Timestamp(1001), new java.sql.Date(0), new Time(1000), new Date(1));
  }
  default List<Instant> instants() { return list(Instant.MAX, Instant.MIN, Instant.ofEpochSecond(1, 1)); }
  default List<LocalDateTime> localTimes() { return list(LocalDateTime.MAX, LocalDateTime.MIN); }
  default List<BigDecimal> decimals() {
    return list(new BigDecimal("0.10"), new BigDecimal("1E-30"), new BigDecimal("0E+2"));
  }
  default List<Number> numbers() { return list(1, 1L, 1.0, BigDecimal.ONE); }
  default DayOfWeek dayOfWeek() { return DayOfWeek.MONDAY; }
  default TimeUnit timeUnit() { return TimeUnit.DAYS; }
}
