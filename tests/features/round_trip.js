// An application that keeps working while its data moves: node round_trip.js json|plain
//
// It runs BullMQ and rewrites JSON documents, with JSON.* commands or in strings and hashes. Each
// line of its input is a request, and is answered with a line of JSON:
//   use PORT...  asks these Sentinels for the master from now on, and drops its connections
//   report       waits for more work, and gives the longest pauses since the last report
//   finish       stops, and checks every job and document
'use strict';
const assert = require('assert');
const readline = require('readline');
const { setTimeout: pause } = require('timers/promises');
const { Queue, Worker } = require('bullmq');
const Redis = require('ioredis');
const { HOST, until } = require('../compat/apps/kills');

const HAS_JSON = process.argv[2] === 'json';
const RETRY_MS = 50;
const STEP_MS = 10;
const WORK_PER_REPORT = 100;

let sentinels = [];
const connectors = new Set();

class Connector extends Redis.SentinelConnector {
  connect(onEvent) {
    connectors.add(this);
    this.sentinelIterator = new Redis.SentinelIterator(sentinels);
    return super.connect(onEvent);
  }
}

// A refused write has had no effect, so the client sends it again on a new connection.
const connection = () => ({
  Connector, sentinels, name: 'app', updateSentinels: false, maxRetriesPerRequest: null,
  retryStrategy: () => RETRY_MS, sentinelRetryStrategy: () => RETRY_MS,
  reconnectOnError: (error) => /NOREPLICAS|READONLY|UNBLOCKED|CLUSTERDOWN/.test(error.message) && 2,
});

class Pace {
  count = 0;
  longest = 0;
  last;

  step() {
    const now = performance.now();
    this.longest = Math.max(this.longest, now - (this.last ?? now));
    this.last = now;
    this.count++;
  }
}

const paces = { added: new Pace(), completed: new Pace(), documents: new Pace() };
const runs = new Map();
const loops = [];
let isStopping = false;
let queue;
let client;

const payload = (n) => ({ n, text: `é"\\${n}`, ratio: n / 8, tags: ['a', n], inner: { ok: true } });
const document = (n, version) => ({ ...payload(n), version, seen: { [`v${version}`]: version } });

async function read(n) {
  const key = `doc:${n}`;
  if (HAS_JSON) return JSON.parse(await client.call('JSON.GET', key));
  return JSON.parse(await (n % 2 ? client.get(key) : client.hget(key, 'json')));
}

// All writes can be repeated, as the client does if a reply is lost with the leader.
async function write(n, version) {
  const key = `doc:${n}`;
  const text = JSON.stringify(document(n, version));
  if (!HAS_JSON) return n % 2 ? client.set(key, text) : client.hset(key, 'json', text);
  if (version === 0) return client.call('JSON.SET', key, '$', text);
  await client.call('JSON.SET', key, '$.version', version);
  return client.call('JSON.MERGE', key, '$.seen',
      JSON.stringify({ [`v${version - 1}`]: null, [`v${version}`]: version }));
}

const versions = [];
const check = async (n) => assert.deepStrictEqual(await read(n), document(n, versions[n]));

// Adds a document, and changes both one of a few busy ones and an older one.
async function writeDocuments(step) {
  await write(step, 0);
  versions.push(0);
  for (const n of [step % 5, step >> 1]) {
    await check(n);
    await write(n, ++versions[n]);
  }
}

async function repeat(pace, work) {
  for (; !isStopping; await pause(STEP_MS)) {
    await work(pace.count);
    pace.step();
  }
}

function start() {
  const note = (error) => console.error(error.message);
  client = new Redis(connection()).on('error', note);
  queue = new Queue('moving', { connection: connection() }).on('error', note);
  const work = async (job) => {
    runs.set(job.id, (runs.get(job.id) ?? 0) + 1);
    return job.data;
  };
  // A job whose delivery was lost with the leader returns to the queue when its lock expires.
  new Worker('moving', work,
      { connection: connection(), concurrency: 4, lockDuration: 6000, stalledInterval: 1000 })
      .on('error', note).on('completed', () => paces.completed.step());
  loops.push(repeat(paces.documents, writeDocuments), repeat(paces.added, (n) =>
    queue.add('job', payload(n), { jobId: `job-${n}`, delay: n % 10 ? 0 : 100 })));
}

const requests = {
  async use(...ports) {
    sentinels = ports.map((port) => ({ host: HOST, port: Number(port) }));
    for (const connector of connectors) connector.stream?.destroy();
    if (!client) start();
    return {};
  },

  async report() {
    const goals = Object.values(paces).map((pace) => [pace, pace.count + WORK_PER_REPORT]);
    const left = () => goals.map(([pace, goal]) => Math.max(0, goal - pace.count));
    await until(() => left().every((count) => count === 0), () => `work to do: ${left()}`);
    const pauses = {};
    for (const [name, pace] of Object.entries(paces)) {
      pauses[name] = Math.round(pace.longest);
      pace.longest = 0;
    }
    return pauses;
  },

  async finish() {
    isStopping = true;
    await Promise.all(loops);
    const jobs = paces.added.count;
    let counts;
    await until(async () => (counts = await queue.getJobCounts()).completed >= jobs,
        () => `of ${jobs} jobs: ${JSON.stringify(counts)}`);
    for (const [state, count] of Object.entries(counts)) {
      assert.strictEqual(count, state === 'completed' ? jobs : 0, `jobs that are ${state}`);
    }
    for (let n = 0; n < jobs; n++) {
      const job = await queue.getJob(`job-${n}`);
      assert.deepStrictEqual([job.data, job.returnvalue], [payload(n), payload(n)]);
    }
    assert.strictEqual(runs.size, jobs);
    for (const n of versions.keys()) await check(n);
    const repeated = [...runs.values()].filter((count) => count > 1).length;
    return { jobs, repeated, documents: versions.length };
  },
};

(async () => {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [name, ...words] = line.split(' ');
    console.log(JSON.stringify(await requests[name](...words)));
  }
  process.exit(0);
})();
