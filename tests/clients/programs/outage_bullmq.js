// BullMQ after an outage: node outage_bullmq.js PORT JOBS JOB_BYTES. See ../outage.py.
"use strict";
const assert = require("assert");
const { setTimeout: pause } = require("timers/promises");
const { Queue, Worker } = require("bullmq");

const [port, jobs, jobBytes] = process.argv.slice(2).map(Number);
const connection = { host: "127.0.0.1", port, maxRetriesPerRequest: null };
const share = Math.floor(jobs / 4);
const padding = "d".repeat(jobBytes);
const queue = new Queue("outage", { connection });

async function add(kind, opts) {
  for (let first = 0; first < share; first += 200) {
    const numbers = Array.from({ length: Math.min(200, share - first) }, (_, i) => first + i);
    await queue.addBulk(numbers.map((n) => ({ name: kind, data: { id: `${kind} ${n}`, padding }, opts })));
  }
}

async function work(handler, options) {
  const worker = new Worker("outage", handler, { connection, concurrency: 16, ...options });
  worker.on("error", assert.ifError);
  while (await queue.getJobCountByTypes("waiting", "active", "delayed")) await pause(50);
  await worker.close();
}

async function main() {
  queue.on("error", assert.ifError);
  await add("completed");
  await add("failed");
  await work(async (job) => assert.notEqual(job.name, "failed"));
  await add("waiting");
  await add("due", { delay: 1 });

  const began = Date.now();
  const runs = [];
  await queue.retryJobs();
  // The first job that completes removes all old ones in its script.
  await work(async (job) => runs.push(job.data.id), { removeOnComplete: { count: 10 } });
  assert.deepEqual([runs.length, new Set(runs).size], [3 * share, 3 * share]);
  assert.deepEqual(await queue.getJobCounts("completed", "failed"), { completed: 10, failed: 0 });
  console.log((Date.now() - began) / 1000);
  await queue.close();
}

main();
