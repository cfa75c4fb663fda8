// Callers on one ioredis connection each read a session and save it.
const Redis = require('ioredis');
const {callerCount, fail, run} = require('./rounds');

const SESSION = 'x'.repeat(100);

async function connect(port) {
  const redis = new Redis(Number(port), '127.0.0.1').on('error', fail);
  const keys = Array.from({length: callerCount}, (_, number) => `session:${number}`);
  await Promise.all(keys.map((key) => redis.set(key, SESSION)));
  return keys.map((key) => async () => {
    if (await redis.get(key) !== SESSION) fail(`${key} is lost`);
    await redis.set(key, SESSION, 'EX', 600);
  });
}

run(connect);
