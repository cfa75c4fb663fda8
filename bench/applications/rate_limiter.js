// rate-limiter-flexible on one ioredis connection. drive.py describes the arguments, input and
// output. Each caller is one user, who stays within the limit, so every point must be counted.
const readline = require('readline');
const Redis = require('ioredis');
const {RateLimiterRedis} = require('rate-limiter-flexible');

const callerCount = Number(process.argv[2]);

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function connect(port) {
  const storeClient = new Redis(Number(port), '127.0.0.1').on('error', fail);
  const limiter = new RateLimiterRedis({storeClient, points: 1e9, duration: 3600});
  await storeClient.ping();
  const prefix = crypto.randomUUID();
  return Array.from({length: callerCount}, (_, user) => {
    let points = 0;
    return async () => {
      const {consumedPoints} = await limiter.consume(`${prefix}:${user}`);
      if (consumedPoints !== ++points) fail(`a user has ${consumedPoints} points, not ${points}`);
    };
  });
}

async function measure(callers, seconds) {
  const latenciesMs = [];
  const startMs = performance.now();
  await Promise.all(callers.map(async (call) => {
    do {
      const beforeMs = performance.now();
      await call();
      latenciesMs.push(performance.now() - beforeMs);
    } while (performance.now() < startMs + 1000 * seconds);
  }));
  const elapsed = (performance.now() - startMs) / 1000;
  const sorted = Float64Array.from(latenciesMs).sort();
  const at = (part) => sorted[Math.floor(part * sorted.length)];
  return {seconds: elapsed, replies: sorted.length, p50_ms: at(0.5), p99_ms: at(0.99)};
}

async function main() {
  const callers = new Map();
  for await (const line of readline.createInterface({input: process.stdin})) {
    const [seconds, port] = line.split(' ');
    if (!callers.has(port)) callers.set(port, await connect(port));
    console.log(JSON.stringify(await measure(callers.get(port), Number(seconds))));
  }
  process.exit(0);
}

main().catch(fail);
