// BullMQ's producer and worker in one process. drive.py describes the arguments, input and output.
//
// One job never finishes, so the active list never empties.
const readline = require('readline');
const {Queue, Worker} = require('bullmq');

const [port, name, concurrency] = process.argv.slice(2);
const connection = {host: '127.0.0.1', port: Number(port)};
const queue = new Queue(name, {connection, defaultJobOptions: {removeOnComplete: 1000}});

// These belong to the same job only while jobs run one at a time. They are not in the job's data,
// which would make every job larger.
let enqueuedMs = 0;
let startedMs = 0;
let reports = '';

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function run(job) {
  startedMs = performance.now();
  return job.name === 'long' ? new Promise(() => {}) : null;
}

function flush() {
  process.stdout.write(reports);
  reports = '';
}

function report(job) {
  if (!reports) setImmediate(flush);
  reports += `${job.data.n} ${startedMs - enqueuedMs}\n`;
}

function enqueue(line) {
  const [first, length] = line.split(' ').map(Number);
  enqueuedMs = performance.now();
  if (length === 1) return queue.add('short', {n: first});
  return queue.addBulk(Array.from({length}, (_, i) => ({name: 'short', data: {n: first + i}})));
}

async function main() {
  await queue.on('error', fail).add('long', {});
  new Worker(name, run, {connection, concurrency: Number(concurrency)})
    .on('error', fail).on('failed', (_, error) => fail(error)).on('completed', report);
  readline.createInterface({input: process.stdin}).on('line', (line) => enqueue(line).catch(fail));
}

main().catch(fail);
