import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import org.springframework.cache.Cache;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.cache.RedisCacheWriter;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/** Times Spring's RedisCache.clear. clearing.py describes the input and output. */
final class SpringCacheClear {
  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    Map<String, RedisCacheManager> managers = new HashMap<>();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      var manager = managers.computeIfAbsent(words[0], SpringCacheClear::connect);
      Cache cache = manager.getCache(words[1]);
      long beganNs = System.nanoTime();
      cache.clear();
      System.out.println((System.nanoTime() - beganNs) / 1e6);
    }
    System.exit(0);
  }

  private static RedisCacheManager connect(String port) {
    var connections = new LettuceConnectionFactory("127.0.0.1", Integer.parseInt(port));
    connections.afterPropertiesSet();
    // By default, clear returns before the server has answered.
    var writer = RedisCacheWriter.create(connections, options -> options.immediateWrites());
    var manager = RedisCacheManager.builder(writer).build();
    manager.getCache("connect").get("connect");
    return manager;
  }
}
