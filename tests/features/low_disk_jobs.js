// PORT add: adds BullMQ jobs until one is refused. PORT work: runs jobs. Each prints their numbers.
const crypto = require('crypto');
const {Queue, Worker} = require('bullmq');

const [port, mode] = process.argv.slice(2);
const connection = {host: '127.0.0.1', port: Number(port)};

async function add() {
  const queue = new Queue('jobs', {connection, defaultJobOptions: {removeOnComplete: true}});
  for (let n = 0; ; n++) {
    await queue.add('job', {n, text: crypto.randomBytes(30000).toString('base64')});
    console.log(n);
    await new Promise((resolve) => setTimeout(resolve, 4));
  }
}

if (mode === 'add') {
  add().catch((error) => process.exit(error.message.includes('MISCONF') ? 0 : 1));
} else {
  // The check for stalled jobs fails until there is space.
  new Worker('jobs', async () => {}, {connection, concurrency: 4})
    .on('error', () => {}).on('completed', (job) => console.log(job.data.n));
}
