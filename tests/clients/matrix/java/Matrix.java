/** The Java programs of the client matrix. programs.py describes the arguments and the output. */
public class Matrix {
  static final String CHANNEL = "{b}news";
  static final long PAUSE_MS = 100;

  interface Library {
    void push(String key, String value);

    /** It may block, and is called again if it throws. */
    void subscribe();
  }

  static void pause() {
    java.util.concurrent.locks.LockSupport.parkNanos(PAUSE_MS * 1_000_000);
  }

  static void listen(Library library) {
    for (; ; pause()) {
      try {
        library.subscribe();
        return;
      } catch (RuntimeException error) {
        System.err.println(error);
      }
    }
  }

  /** On a busy machine, loading the classes can outlast the timeout of the first connection. */
  static Library connect(String name, String mode) {
    for (; ; pause()) {
      try {
        return switch (name) {
          case "Jedis" -> new WithJedis(mode);
          case "Lettuce" -> new WithLettuce(mode);
          default -> new WithRedisson(mode);
        };
      } catch (RuntimeException error) {
        System.err.println(error);
      }
    }
  }

  static void run(String name, String mode) {
    Library library = connect(name, mode);
    new Thread(() -> listen(library)).start();
    for (int number = 1; ; number++, pause()) {
      try {
        library.push((number % 2 == 0 ? "{a}" : "{b}") + name, String.valueOf(number));
        System.out.println(name + " ok " + number);
      } catch (RuntimeException error) {
        System.out.println(name + " error " + number + " " + error.toString().replace('\n', ' '));
      }
    }
  }

  public static void main(String[] arguments) throws Exception {
    for (String name : java.util.List.of(arguments).subList(1, arguments.length)) {
      new Thread(() -> run(name, arguments[0])).start();
    }
    System.in.readAllBytes();
    Runtime.getRuntime().halt(0);
  }
}
