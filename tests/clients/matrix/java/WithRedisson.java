import java.time.Duration;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.*;

class WithRedisson implements Matrix.Library {
  private final RedissonClient client;

  WithRedisson(String mode) {
    client = connect(mode);
  }

  static RedissonClient connect(String mode) {
    // begin Redisson
    var config = new Config();
    String scheme = mode.equals("tls") ? "rediss://" : "redis://";
    BaseConfig<?> servers = switch (mode) {
      case "address" -> config.useSingleServer().setAddress("redis://10.0.0.9:6379");
      case "sentinel" -> config.useSentinelServers().setMasterName("mymaster").setScanInterval(500)
          .addSentinelAddress("redis://10.0.0.1:26379", "redis://10.0.0.2:26379", "redis://10.0.0.3:26379");
      default -> config.useClusterServers().setScanInterval(500)
          .addNodeAddress(scheme + "10.0.0.1:6379", scheme + "10.0.0.2:6379", scheme + "10.0.0.3:6379");
    };
    servers.setRetryDelay(new ConstantDelay(Duration.ofMillis(200))).setRetryAttempts(25);
    servers.setTimeout(2500);  // A write whose connection breaks waits this long before it fails.
    if (servers instanceof BaseMasterSlaveServersConfig<?> nodes) {
      nodes.setReadMode(ReadMode.MASTER).setMasterConnectionMinimumIdleSize(2);
    }
    if (mode.equals("tls")) config.setUsername("app").setPassword("secret");
    return Redisson.create(config);
    // end Redisson
  }

  public void push(String key, String value) {
    client.getList(key, StringCodec.INSTANCE).add(value);
  }

  public void subscribe() {
    client.getTopic(Matrix.CHANNEL, StringCodec.INSTANCE).addListener(String.class,
        (channel, message) -> System.out.println("Redisson message " + message));
  }
}
