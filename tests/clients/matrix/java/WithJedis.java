import java.time.Duration;
import java.util.Set;
import redis.clients.jedis.*;

class WithJedis implements Matrix.Library {
  private final UnifiedJedis client;

  WithJedis(String mode) {
    client = connect(mode);
  }

  static UnifiedJedis connect(String mode) {
    // begin Jedis
    var config = DefaultJedisClientConfig.builder().socketTimeoutMillis(3000);
    var pool = new ConnectionPoolConfig();
    pool.setTestOnBorrow(true);  // Otherwise each connection that a node has closed fails one command.
    if (mode.equals("address")) {
      return RedisClient.builder().hostAndPort("10.0.0.9", 6379)
          .clientConfig(config.build()).poolConfig(pool).build();
    }
    int port = mode.equals("sentinel") ? 26379 : 6379;
    var nodes = Set.of(new HostAndPort("10.0.0.1", port), new HostAndPort("10.0.0.2", port),
        new HostAndPort("10.0.0.3", port));
    if (mode.equals("sentinel")) {
      return RedisSentinelClient.builder().masterName("mymaster").sentinels(nodes)
          .clientConfig(config.build()).poolConfig(pool).build();
    }
    if (mode.equals("tls")) config.ssl(true).user("app").password("secret");
    return RedisClusterClient.builder().nodes(nodes).clientConfig(config.build())
        .maxAttempts(20).maxTotalRetriesDuration(Duration.ofSeconds(10)).build();
    // end Jedis
  }

  public void push(String key, String value) {
    client.rpush(key, value);
  }

  public void subscribe() {
    client.subscribe(new JedisPubSub() {
      @Override
      public void onMessage(String channel, String message) {
        System.out.println("Jedis message " + message);
      }
    }, Matrix.CHANNEL);
  }
}
