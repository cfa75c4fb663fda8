// BullMQ with large jobs: node jobs.js JOBS KILLS JOB_BYTES PORT...
// Producers and workers use all nodes. Every job must complete, with its payload intact.
'use strict';
const assert = require('assert');
const { Queue, Worker } = require('bullmq');
const { HOST, run, until } = require('../compat/apps/kills');

const BULK = 50;
const ignore = () => {};  // a lost connection; ioredis sends the command again

const connection = (port) => ({ host: HOST, port, maxRetriesPerRequest: null, retryStrategy: () => 50 });

// Jobs have IDs, so sending them again after a failover adds no duplicates.
async function again(send) {
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (error.name !== 'AbortError' && !/CLUSTERDOWN|UNKNOWNOUTCOME|LOADING/.test(error.message)) throw error;
    }
  }
}

run(async (count, kills, [bytes, ...ports]) => {
  const payload = (i) => `${i};`.repeat(bytes).slice(0, bytes);
  const intact = new Set();
  let runs = 0;
  async function work(job) {
    assert.strictEqual(job.data.payload, payload(job.data.i));
    intact.add(job.data.i);
    runs++;
    kills.at(intact.size);
  }
  const queues = ports.map((port) => {
    new Worker('large', work, {
      connection: connection(port), concurrency: 50, lockDuration: 10000, stalledInterval: 2000, maxStalledCount: 1000,
    }).on('error', ignore);
    return new Queue('large', { connection: connection(port) }).on('error', ignore);
  });
  await Promise.all(queues.map(async (queue, q) => {
    for (let first = q * BULK; first < count; first += queues.length * BULK) {
      const jobs = Array.from({ length: Math.min(BULK, count - first) }, (_, n) => first + n)
          .map((i) => ({ name: 'large', data: { i, payload: payload(i) }, opts: { jobId: `job-${i}` } }));
      await again(() => queue.addBulk(jobs));
    }
  }));
  let counts;
  await until(async () => {
    counts = await again(() => queues[0].getJobCounts());
    return counts.completed + counts.failed >= count;
  }, () => `of ${count} jobs: ${JSON.stringify(counts)}`);
  await kills.over();
  for (const [state, number] of Object.entries(counts)) {
    assert.strictEqual(number, state === 'completed' ? count : 0, `jobs that are ${state}`);
  }
  assert.strictEqual(intact.size, count, 'jobs that a worker has seen intact');
  return `${count} jobs of ${bytes} bytes completed, none lost, ${runs - count} repeated`;
});
