// rate-limiter-flexible on one ioredis connection. Each caller is one user, who stays within the
// limit, so every point must be counted.
const Redis = require('ioredis');
const {RateLimiterRedis} = require('rate-limiter-flexible');
const {callerCount, fail, run} = require('./rounds');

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

run(connect);
