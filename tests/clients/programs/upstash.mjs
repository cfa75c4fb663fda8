// Uses one of Upstash's JavaScript libraries with its defaults. upstash_programs.py runs it.
//
// `LIBRARY once KEY` makes one call. `LIBRARY loop KEY` works until its input ends. Each outcome is
// a line of JSON, and a broken promise ends the program.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

import { Lock } from "@upstash/lock";
import { Ratelimit } from "@upstash/ratelimit";
import { Redis } from "@upstash/redis";

import "./support.mjs";

const [library, mode, key] = process.argv.slice(2);
const redis = Redis.fromEnv();
const WORKERS = 4;
const LIMIT = 5;
// No window ends during a run.
const WINDOW = "10000 d";
const ALGORITHMS = [
  Ratelimit.fixedWindow(LIMIT, WINDOW),
  Ratelimit.slidingWindow(LIMIT, WINDOW),
  Ratelimit.tokenBucket(LIMIT, WINDOW, LIMIT),
];

function printError(error) {
  if (error instanceof assert.AssertionError) throw error;
  const text = error.message.split(", command was")[0];
  console.log(JSON.stringify({ error: `${error.name}: ${text}` }));
}

const report = (call) => call.then((done) => console.log(JSON.stringify({ done })), printError);

// A limiter remembers whom it has refused, so only a new one is sure to ask the server.
const limiter = (n) =>
  new Ratelimit({ redis, limiter: ALGORITHMS[n % 3], prefix: `${key}${n % 3}` });

async function admitted(n, user) {
  const calls = Array.from({ length: 2 * LIMIT }, () => limiter(n).limit(user).catch(printError));
  const count = (await Promise.all(calls)).filter((result) => result?.success).length;
  assert.ok(count <= LIMIT, `the limiter admitted ${count} requests`);
  return count;
}

let holders = 0;
const lasting = new Lock({ redis, id: `${key}:lasting`, lease: 600_000 });

// `before` and `after` run while the cluster is healthy, and `step` also during the failover.
const PROGRAMS = {
  redis: {
    once: () => redis.incr(key),
    async before() {
      const value = { name: "Zoë", tags: [1, null] };
      for (const client of [redis, Redis.fromEnv({ responseEncoding: "base64" })]) {
        assert.equal(await client.set(`${key}:object`, value, { ex: 600 }), "OK");
        assert.deepEqual(await client.mget(`${key}:object`, "missing"), [value, null]);
        await client.hset(`${key}:hash`, value);
        assert.deepEqual(await client.hgetall(`${key}:hash`), value);
        await client.json.set(`${key}:json`, "$", value);
        assert.deepEqual(await client.json.get(`${key}:json`), value);
        await assert.rejects(client.incr(`${key}:hash`), /WRONGTYPE/);
      }
    },
    async step(n) {
      const batch = [null, redis.pipeline(), redis.multi()][n % 3];
      await (batch ? batch.rpush(key, n).llen(key).exec() : redis.rpush(key, n));
      return n;
    },
  },
  ratelimit: {
    async once() {
      const { success, remaining, reason } = await limiter(0).limit("user");
      return { success, remaining, reason };
    },
    async before() {
      for (const n of ALGORITHMS.keys()) assert.equal(await admitted(n, "lasting"), LIMIT);
    },
    async step(n) {
      const count = await admitted(n, `user${n}`);
      await limiter(n).resetUsedTokens(`user${n}`);
      assert.equal((await limiter(n).getRemaining(`user${n}`)).remaining, LIMIT);
      return count;
    },
    async after() {
      for (const n of ALGORITHMS.keys()) {
        assert.equal(await admitted(n, "lasting"), 0);
        await limiter(n).resetUsedTokens("lasting");
        assert.equal(await admitted(n, "lasting"), LIMIT);
      }
    },
  },
  lock: {
    once: () => new Lock({ redis, id: key }).acquire(),
    before: async () => assert.ok(await lasting.acquire()),
    async step() {
      const lock = new Lock({ redis, id: key });
      while (!(await lock.acquire()));
      assert.equal(++holders, 1, "the lock has two holders");
      await sleep(10);
      holders--;
      return lock.release();
    },
    async after() {
      assert.equal(await new Lock({ redis, id: lasting.id }).acquire(), false);
      assert.ok(await lasting.extend(1000));
      assert.equal(await lasting.getStatus(), "ACQUIRED");
      assert.ok(await lasting.release());
    },
  },
};

const program = PROGRAMS[library];
if (mode === "once") {
  await report(program.once());
  process.exit(); // The limiter may have left a request open.
}
let next = 0;
async function work() {
  while (!process.stdin.readableEnded) {
    await report(program.step(next++));
    await sleep(5);
  }
}
process.stdin.resume();
await program.before();
await Promise.all(Array.from({ length: WORKERS }, work));
await program.after?.();
