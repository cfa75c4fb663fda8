// BullMQ without any retry: node strict_jobs.js JOBS 1 CONCURRENCY PORT...
// Every job must complete exactly once, and no producer or worker may see an error. Halfway, the
// program asks for the faults as apps/kills.js describes. The nodes at these ports must survive.
'use strict';
const assert = require('assert');
const { setTimeout: pause } = require('timers/promises');
const { Queue, Worker } = require('bullmq');
const { HOST, run } = require('../compat/apps/kills');

const BULK = 500;
// Writes wait while a script runs and while its backlog crosses the links. A lock must outlast that.
const PATIENCE_MS = 300000;

function fail(error) {
  console.error(error);
  process.exit(1);
}

run(async (count, kills, [concurrency, ...ports]) => {
  const seen = new Set();
  async function work(job) {
    if (seen.has(job.data.i)) fail(`job ${job.data.i} ran twice`);
    seen.add(job.data.i);
    kills.at(seen.size);
  }
  const queues = ports.map((port) => {
    const connection = { host: HOST, port, maxRetriesPerRequest: null };
    // A worker fetches its first jobs one by one, so many small ones fill up sooner than a large one.
    for (let left = concurrency; left > 0; left -= 25) {
      new Worker('far', work, { connection, concurrency: Math.min(left, 25), lockDuration: PATIENCE_MS })
          .on('error', fail).on('failed', (_, error) => fail(error));
    }
    return new Queue('far', { connection }).on('error', fail);
  });
  await Promise.all(queues.map(async (queue, q) => {
    for (let first = q * BULK; first < count; first += queues.length * BULK) {
      await queue.addBulk(Array.from({ length: Math.min(BULK, count - first) },
          (_, n) => ({ name: 'far', data: { i: first + n } })));
    }
  }));
  let counts = { completed: 0 };
  for (let progressed = Date.now(); counts.completed < count; await pause(200)) {
    const before = counts.completed;
    counts = await queues[0].getJobCounts();
    if (counts.completed > before) progressed = Date.now();
    assert(Date.now() - progressed < PATIENCE_MS, `no progress: ${JSON.stringify(counts)}`);
  }
  for (const [state, number] of Object.entries(counts)) {
    assert.strictEqual(number, state === 'completed' ? count : 0, `jobs that are ${state}`);
  }
  assert.strictEqual(seen.size, count, 'jobs that a worker has seen');
  return `${count} jobs completed, none lost or repeated, no error`;
});
