import java.util.List;
import java.util.stream.IntStream;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Each thread takes and releases a lock of its own. `unlock` throws if the lock is not held. */
final class RedissonLocks {
  public static void main(String[] args) throws Exception {
    int threads = Integer.parseInt(args[0]);
    Rounds.serve(ports -> {
      RedissonClient client = connect(ports);
      return IntStream.range(0, threads)
          .mapToObj(i -> caller(client.getLock("lock:" + i))).toList();
    });
  }

  /** In every mode but the single server, Redisson waits for the replicas after each script. */
  private static RedissonClient connect(List<String> ports) {
    List<String> addresses = ports.stream().map(port -> "redis://127.0.0.1:" + port).toList();
    var config = new Config();
    if (addresses.size() == 1) {
      config.useSingleServer().setAddress(addresses.get(0));
    } else {
      config.useMasterSlaveServers().setMasterAddress(addresses.get(0))
          .addSlaveAddress(addresses.stream().skip(1).toArray(String[]::new));
    }
    return Redisson.create(config);
  }

  private static Runnable caller(RLock lock) {
    return () -> {
      lock.lock();
      lock.unlock();
    };
  }
}
