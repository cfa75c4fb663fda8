import java.util.Set;
import redis.clients.jedis.*;
import redis.clients.jedis.exceptions.JedisException;

/**
 * The Java code of docs/using/first-program.md. It needs the nodes of `make cluster`, and keeps
 * writing while you kill one of them.
 */
public class First {
  public static void main(String[] arguments) throws InterruptedException {
    // begin connect
    UnifiedJedis client = RedisClient.create("127.0.0.1", 6379);
    client.set("greeting", "hello");
    System.out.println(client.get("greeting"));
    // end connect
    client.close();

    // begin failover
    var nodes = Set.of(new HostAndPort("127.0.0.1", 6379), new HostAndPort("127.0.0.1", 6380),
        new HostAndPort("127.0.0.1", 6381));
    client = RedisSentinelClient.builder().masterName("mymaster").sentinels(nodes).build();
    // end failover

    for (; ; Thread.sleep(500)) {
      try {
        System.out.println(client.set("greeting", "hello"));
      } catch (JedisException error) {
        System.out.println(error);
      }
    }
  }
}
