// BullMQ end to end: node jobs.js PORT JOBS
//
// One worker at concurrency 400 runs empty jobs while a producer keeps the queue filled. One job
// never finishes, so the active list never empties. Prints the jobs per second of JOBS jobs, a
// multiple of 1,000, after a warm-up.
const {Queue, Worker} = require('bullmq');

const WARM_UP = 2000;
const BATCH = 1000;
const connection = {host: '127.0.0.1', port: Number(process.argv[2])};
const jobs = Number(process.argv[3]);

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function main() {
  const queue = new Queue('bench', {connection, defaultJobOptions: {removeOnComplete: 1000}});
  const produce = () =>
    queue.addBulk(Array.from({length: BATCH}, (_, n) => ({name: 'short', data: {n}})));
  await queue.add('long', {});
  await produce();
  await produce();

  let beganMs;
  const run = async (job) => job.name === 'long' ? new Promise(() => {}) : null;
  let completed = 0;
  new Worker('bench', run, {connection, concurrency: 400}).on('error', fail).on('completed', () => {
    if (++completed % BATCH !== 0) return;
    if (completed === WARM_UP) beganMs = performance.now();
    if (completed < WARM_UP + jobs) return produce().catch(fail);
    console.log(JSON.stringify({rps: 1000 * jobs / (performance.now() - beganMs)}));
    process.exit(0);
  });
}

main().catch(fail);
