package lockd;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;

/** A set of items, ordered by a time for each. No method visits an item that is not due. */
final class Schedule<T> {
  private record Entry<T>(long time, long number, T item) implements Comparable<Entry<T>> {
    @Override
    public int compareTo(Entry<T> other) {
      return time != other.time ? Long.compare(time, other.time) : Long.compare(number, other.number);
    }
  }

  private final TreeSet<Entry<T>> byTime = new TreeSet<>();
  private final Map<T, Entry<T>> byItem = new HashMap<>();
  private long lastNumber;

  /** Adds an item, or changes its time. If the heap is full, the item keeps its previous time. */
  void put(T item, long time) {
    Entry<T> entry = new Entry<>(time, ++lastNumber, item);
    byTime.add(entry);
    Entry<T> previous = byItem.put(item, entry);
    if (previous != null) byTime.remove(previous);
  }

  void remove(T item) {
    Entry<T> entry = byItem.remove(item);
    if (entry != null) byTime.remove(entry);
  }

  /** Returns the earliest time, or NEVER. */
  long first() {
    return byTime.isEmpty() ? Clock.NEVER : byTime.first().time;
  }

  /** Returns the items whose time has come, earliest first. They stay in the set. */
  List<T> due(long now) {
    if (now < first()) return List.of();
    List<T> due = new ArrayList<>();
    for (Iterator<Entry<T>> entries = byTime.iterator(); entries.hasNext(); ) {
      Entry<T> entry = entries.next();
      if (now < entry.time) break;
      if (byItem.get(entry.item) == entry) {
        due.add(entry.item);
      } else {
        entries.remove(); // A `put` has run out of memory.
      }
    }
    return due;
  }
}
