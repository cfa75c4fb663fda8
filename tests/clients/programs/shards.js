// A cluster client for tests/features/shard_workload.py: node shards.js KIND PORT...
// Each line of input is a list of operations, which run concurrently. The answer is one line with
// their results. Clients have their default options, except where a comment says why not.
"use strict";
const readline = require("readline");

const HOST = "127.0.0.1";
const INCREMENT = "return redis.call('INCR', KEYS[1])";
const [kind, ...ports] = process.argv.slice(2);
const addresses = ports.map((port) => ({ host: HOST, port: Number(port) }));
const emitted = []; // errors that belong to no operation

function ioredisCluster(options = {}) {
  const { Cluster } = require("ioredis");
  return new Cluster(addresses, options).on("error", (error) => emitted.push(error));
}

async function ioredis() {
  const client = ioredisCluster();
  return {
    incr: (key) => client.incr(key),
    get: (key) => client.get(key),
    script: (key) => client.eval(INCREMENT, 1, key),
    async multi(key) {
      const [, [error, value]] = await client.multi().get(key).incr(key).exec();
      if (error) throw error;
      return value;
    },
  };
}

async function nodeRedis(options = {}) {
  const rootNodes = ports.map((port) => ({ url: `redis://${HOST}:${port}` }));
  const client = require("redis").createCluster({ rootNodes, ...options });
  client.on("error", () => {}); // it also reports connections that no command uses
  await client.connect();
  return {
    incr: (key) => client.incr(key),
    get: (key) => client.get(key),
    script: (key) => client.eval(INCREMENT, { keys: [key] }),
    multi: async (key) => (await client.multi(key).get(key).incr(key).exec())[1],
  };
}

async function glide() {
  const { ClusterBatch, GlideClusterClient, Logger, Script } = require("@valkey/valkey-glide");
  Logger.init("off"); // it would log to standard output
  // The default of 250 ms is shorter than an election.
  const client = await GlideClusterClient.createClient({ addresses, requestTimeout: 30000 });
  const script = new Script(INCREMENT);
  return {
    incr: (key) => client.incr(key),
    get: (key) => client.get(key),
    script: (key) => client.invokeScript(script, { keys: [key] }),
    multi: async (key) => (await client.exec(new ClusterBatch(true).get(key).incr(key), true))[1],
  };
}

// A job increments the counter. The queue's own slot moves like the others.
async function bullmq() {
  const { Queue, QueueEvents, Worker } = require("bullmq");
  const counters = ioredisCluster();
  const options = () => ({
    connection: ioredisCluster({ redisOptions: { maxRetriesPerRequest: null } }),
  });
  const queue = new Queue("{jobs}", options());
  const events = new QueueEvents("{jobs}", { ...options(), lastEventId: "0" });
  const work = (job) => counters.incr(job.data);
  const worker = new Worker("{jobs}", work, { ...options(), concurrency: 4 });
  for (const each of [queue, events, worker]) each.on("error", (error) => emitted.push(error));
  let jobs = 0;
  return {
    async job(key) {
      const job = await queue.add("increment", key, { jobId: `job-${jobs++}` });
      return job.waitUntilFinished(events);
    },
    get: (key) => counters.get(key),
  };
}

async function main() {
  const withReplicas = () => nodeRedis({ useReplicas: true });
  const client = await { ioredis, nodeRedis, withReplicas, glide, bullmq }[kind]();
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const run = ([name, key]) => client[name](key).then(Number, String);
    const results = await Promise.all(JSON.parse(line).map(run));
    if (emitted.length > 0) results[0] = `emitted: ${emitted.splice(0).join(", ")}`;
    console.log(JSON.stringify(results));
  }
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
