import java.time.Instant;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.data.redis.RedisSessionRepository;

/** Threads share Lettuce's one connection. Each finds, changes and saves a session of its own. */
final class SpringSessions {
  public static void main(String[] args) throws Exception {
    int threads = Integer.parseInt(args[0]);
    Rounds.serve(ports -> callers(connect(Integer.parseInt(ports.get(0))), threads));
  }

  /** Builds the repository as @EnableRedisHttpSession does. */
  private static SessionRepository<?> connect(int port) {
    var connections = new LettuceConnectionFactory("127.0.0.1", port);
    connections.afterPropertiesSet();
    var template = new RedisTemplate<String, Object>();
    template.setKeySerializer(RedisSerializer.string());
    template.setHashKeySerializer(RedisSerializer.string());
    template.setConnectionFactory(connections);
    template.afterPropertiesSet();
    return new RedisSessionRepository(template);
  }

  private static List<Runnable> callers(SessionRepository<?> sessions, int threads) {
    return Stream.generate(() -> caller(sessions)).limit(threads).toList();
  }

  private static <S extends Session> Runnable caller(SessionRepository<S> sessions) {
    S created = sessions.createSession();
    created.setAttribute("visits", 0);
    sessions.save(created);
    var visits = new AtomicInteger();
    return () -> {
      S session = sessions.findById(created.getId());
      int stored = session.getRequiredAttribute("visits");
      if (stored != visits.get()) {
        throw new IllegalStateException("a session has " + stored + " visits, not " + visits);
      }
      session.setLastAccessedTime(Instant.now());
      session.setAttribute("visits", visits.incrementAndGet());
      sessions.save(session);
    };
  }
}
