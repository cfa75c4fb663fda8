import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Function;

/** Runs each caller in a thread. drive.py describes the input and output. */
final class Rounds {
  /** `connect` takes the ports of a round and returns the callers, each of which makes one call. */
  static void serve(Function<List<String>, List<Runnable>> connect) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    Map<List<String>, List<Runnable>> callers = new HashMap<>();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      List<String> words = List.of(line.split(" "));
      List<String> ports = words.subList(1, words.size());
      measure(callers.computeIfAbsent(ports, connect), Double.parseDouble(words.get(0)));
    }
    System.exit(0);
  }

  private static void measure(List<Runnable> callers, double seconds) throws InterruptedException {
    long startNs = System.nanoTime();
    long endNs = startNs + (long) (seconds * 1e9);
    List<List<Long>> latenciesNs = new ArrayList<>();
    List<Thread> threads = new ArrayList<>();
    for (Runnable caller : callers) {
      List<Long> own = new ArrayList<>();
      latenciesNs.add(own);
      threads.add(new Thread(() -> callUntil(endNs, caller, own)));
    }
    threads.forEach(Thread::start);
    for (Thread thread : threads) thread.join();
    double elapsed = (System.nanoTime() - startNs) / 1e9;
    long[] all = latenciesNs.stream().flatMap(List::stream).mapToLong(ns -> ns).sorted().toArray();
    System.out.printf(Locale.ROOT,
        "{\"seconds\": %f, \"replies\": %d, \"p50_ms\": %f, \"p99_ms\": %f}%n",
        elapsed, all.length, all[all.length / 2] / 1e6, all[(int) (0.99 * all.length)] / 1e6);
  }

  private static void callUntil(long endNs, Runnable caller, List<Long> latenciesNs) {
    long nowNs = System.nanoTime();
    do {
      long beforeNs = nowNs;
      caller.run();
      nowNs = System.nanoTime();
      latenciesNs.add(nowNs - beforeNs);
    } while (nowNs < endNs);
  }
}
