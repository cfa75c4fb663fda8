// BullMQ until the end of its input: node steady_jobs.js PORT...
// Each node has a producer and a worker. At the end, every acknowledged job must be completed.
"use strict";
const assert = require("assert");
const { setTimeout: pause } = require("timers/promises");
const { Queue, Worker } = require("bullmq");

const HOST = "127.0.0.1";
const MAX_BACKLOG_JOBS = 100;
const ADD_INTERVAL_MS = 10;
const ports = process.argv.slice(2).map(Number);
const ignore = () => {}; // a lost connection; ioredis sends the command again

const connection = (port) =>
  ({ host: HOST, port, maxRetriesPerRequest: null, retryStrategy: () => 50 });

// Jobs have IDs, so sending one again after a failover adds no duplicate.
async function again(send) {
  for (;; await pause(50)) {
    try {
      return await send();
    } catch (error) {
      const isFailover = /CLUSTERDOWN|UNKNOWNOUTCOME|LOADING/.test(error.message);
      if (error.name !== "AbortError" && !isFailover) throw error;
    }
  }
}

async function main() {
  let isEnding = false;
  let added = 0;
  let runs = 0;
  const seen = new Set();
  process.stdin.on("end", () => (isEnding = true)).resume();

  async function work(job) {
    seen.add(job.data.n);
    runs++;
    return 2 * job.data.n;
  }
  const queues = ports.map((port) => {
    // A job whose reply was lost in a fault goes to another worker, as often as it takes.
    const stalls = { lockDuration: 10000, stalledInterval: 2000, maxStalledCount: 1000 };
    new Worker("steady", work, { connection: connection(port), concurrency: 5, ...stalls })
      .on("error", ignore);
    return new Queue("steady", { connection: connection(port) }).on("error", ignore);
  });
  await Promise.all(queues.map(async (queue) => {
    for (; !isEnding; await pause(ADD_INTERVAL_MS)) {
      if (added - seen.size >= MAX_BACKLOG_JOBS) continue;
      const n = added++;
      // Without a quorum, recording a job's result can get an error, which uses up an attempt.
      await again(() => queue.add("double", { n }, { jobId: `job-${n}`, attempts: 3 }));
    }
  }));

  const unfinished = () => queues[0].getJobCountByTypes("waiting", "active", "delayed");
  while ((await again(unfinished)) > 0) await pause(100);
  const failed = await again(() => queues[0].getFailed());
  assert.deepStrictEqual(failed.map((job) => `${job.id}: ${job.failedReason}`), []);
  for (const [state, count] of Object.entries(await again(() => queues[0].getJobCounts()))) {
    assert.strictEqual(count, state === "completed" ? added : 0, `jobs that are ${state}`);
  }
  for (let n = 0; n < added; n++) {
    const job = await again(() => queues[n % queues.length].getJob(`job-${n}`));
    assert.strictEqual(job?.returnvalue, 2 * n, `the result of job ${n}`);
  }
  console.log(`${added} jobs completed, none lost, ${runs - added} repeated`);
}

main().then(() => process.exit(0), (error) => {
  console.error(error);
  process.exit(1);
});
