import io.lettuce.core.*;
import io.lettuce.core.cluster.*;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode.NodeFlag;
import io.lettuce.core.pubsub.*;
import io.lettuce.core.resource.*;
import java.time.Duration;
import java.util.stream.Stream;

class WithLettuce implements Matrix.Library {
  private final RedisClusterCommands<String, String> commands;
  private final StatefulRedisPubSubConnection<String, String> subscriber;

  WithLettuce(String mode) {
    AbstractRedisClient client = connect(mode);
    if (client instanceof RedisClusterClient cluster) {
      commands = cluster.connect().sync();
      subscriber = cluster.connectPubSub();
    } else {
      commands = ((RedisClient) client).connect().sync();
      subscriber = ((RedisClient) client).connectPubSub();
    }
    subscriber.addListener(new RedisPubSubAdapter<>() {
      @Override
      public void message(String channel, String message) {
        System.out.println("Lettuce message " + message);
      }
    });
  }

  static AbstractRedisClient connect(String mode) {
    // begin Lettuce
    var resources = ClientResources.builder().reconnectDelay(Delay.constant(Duration.ofMillis(200))).build();
    if (mode.equals("address")) return RedisClient.create(resources, "redis://10.0.0.9:6379?timeout=3s");
    if (mode.equals("sentinel")) {
      return RedisClient.create(resources,
          "redis-sentinel://10.0.0.1:26379,10.0.0.2:26379,10.0.0.3:26379?timeout=3s#mymaster");
    }
    String start = mode.equals("tls") ? "rediss://app:secret@" : "redis://";
    var client = RedisClusterClient.create(resources, Stream.of("10.0.0.1", "10.0.0.2", "10.0.0.3")
        .map(host -> RedisURI.create(start + host + ":6379?timeout=3s")).toList());
    var refresh = ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh(Duration.ofSeconds(1));
    client.setOptions(ClusterClientOptions.builder().topologyRefreshOptions(refresh.build())
        .nodeFilter(node -> !node.is(NodeFlag.FAIL)).validateClusterNodeMembership(false).build());
    return client;
    // end Lettuce
  }

  public void push(String key, String value) {
    commands.rpush(key, value);
  }

  public void subscribe() {
    subscriber.sync().subscribe(Matrix.CHANNEL);
  }
}
