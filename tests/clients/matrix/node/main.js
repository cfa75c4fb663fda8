// The Node.js programs of the client matrix. programs.py describes the arguments and the output.
const { setTimeout: sleep } = require("node:timers/promises");

const CHANNEL = "{b}news";
const PAUSE_MS = 100;

function connectIoredis(mode) {
  // begin ioredis
  const Redis = require("ioredis");
  const nodes = (port) => ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map((host) => ({ host, port }));
  if (mode === "address") return new Redis("10.0.0.9:6379");
  if (mode === "sentinel") {
    return new Redis({ sentinels: nodes(26379), name: "mymaster", sentinelCommandTimeout: 1000, socketTimeout: 3000 });
  }
  const login = mode === "tls" ? { username: "app", password: "secret", tls: {} } : {};
  return new Redis.Cluster(nodes(6379), { redisOptions: { socketTimeout: 3000, ...login } });
  // end ioredis
}

function connectNodeRedis(mode) {
  // begin node-redis
  const { createClient, createCluster, createSentinel } = require("redis");
  const nodes = (port) => ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map((host) => ({ host, port }));
  const options = { pingInterval: 1000, socket: { socketTimeout: 4000, reconnectStrategy: 200 },
                    maintNotifications: "disabled" };
  if (mode === "tls") {
    Object.assign(options, { username: "app", password: "secret" }).socket.tls = true;
  }
  let client;
  if (mode === "address") {
    client = createClient({ url: "redis://10.0.0.9:6379", maintNotifications: "disabled" });
  } else if (mode === "sentinel") {
    client = createSentinel({ name: "mymaster", sentinelRootNodes: nodes(26379), nodeClientOptions: options,
                              sentinelClientOptions: { ...options, pingInterval: 500,
                                                       socket: { socketTimeout: 2000 } } });
  } else {
    client = createCluster({ rootNodes: nodes(6379).map((socket) => ({ socket })), defaults: options,
                             topologyRefreshOnReconnectionAttemptStrategy: 2000 });
  }
  return client.on("error", console.error).connect();
  // end node-redis
}

function connectGlide(mode, pubsubSubscriptions) {
  // begin GLIDE
  const { GlideClient, GlideClusterClient } = require("@valkey/valkey-glide");
  const options = { requestTimeout: 3000, pubsubSubscriptions };
  if (mode === "address") {
    return GlideClient.createClient({ ...options, addresses: [{ host: "10.0.0.9", port: 6379 }] });
  }
  const addresses = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map((host) => ({ host, port: 6379 }));
  const login = mode === "tls" ? { useTLS: true, credentials: { username: "app", password: "secret" } } : {};
  return GlideClusterClient.createClient({ ...options, ...login, addresses, periodicChecks: { duration_in_sec: 1 } });
  // end GLIDE
}

// Each subscribes, and returns the function that writes.
const LIBRARIES = {
  async ioredis(mode, print) {
    const [client, subscriber] = [0, 1].map(() => connectIoredis(mode).on("error", console.error));
    await subscriber.on("message", (_, message) => print(message)).subscribe(CHANNEL);
    return (key, value) => client.rpush(key, value);
  },
  async "node-redis"(mode, print) {
    const client = await connectNodeRedis(mode);
    await client.subscribe(CHANNEL, (message) => print(message));
    return (key, value) => client.rPush(key, value);
  },
  async GLIDE(mode, print) {
    const exact = 0;
    const client = await connectGlide(mode, {
      channelsAndPatterns: { [exact]: new Set([CHANNEL]) },
      callback: ({ message }) => print(String(message)),
    });
    return (key, value) => client.rpush(key, [value]);
  },
};

async function run(library, mode) {
  const push = await LIBRARIES[library](mode, (text) => console.log(`${library} message ${text}`));
  for (let number = 1; ; number++) {
    try {
      await push(["{a}", "{b}"][number % 2] + library, String(number));
      console.log(`${library} ok ${number}`);
    } catch (error) {
      console.log(`${library} error ${number} ${JSON.stringify(String(error))}`);
    }
    await sleep(PAUSE_MS);
  }
}

const [mode, ...libraries] = process.argv.slice(2);
for (const library of libraries) run(library, mode);
process.stdin.on("end", () => process.exit(0)).resume();
