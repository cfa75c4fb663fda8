// What the programs for Node.js share. drive.py describes their arguments, input and output.
const readline = require('readline');

const STAGGER_MS = 10;
const callerCount = Number(process.argv[2]);

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function measure(callers, seconds) {
  const latenciesMs = [];
  const startMs = performance.now();
  await Promise.all(callers.map(async (call) => {
    // The callers of a real program do not start in step.
    await new Promise((resolve) => setTimeout(resolve, Math.random() * STAGGER_MS));
    do {
      const beforeMs = performance.now();
      await call();
      latenciesMs.push(performance.now() - beforeMs);
    } while (performance.now() < startMs + 1000 * seconds);
  }));
  const elapsed = (performance.now() - startMs) / 1000;
  const sorted = Float64Array.from(latenciesMs).sort();
  const at = (part) => sorted[Math.floor(part * sorted.length)];
  return {seconds: elapsed, replies: sorted.length, p50_ms: at(0.5), p99_ms: at(0.99)};
}

// `connect` takes a port, and returns one function for each caller.
async function main(connect) {
  const callers = new Map();
  for await (const line of readline.createInterface({input: process.stdin})) {
    const [seconds, port] = line.split(' ');
    if (!callers.has(port)) callers.set(port, await connect(port));
    console.log(JSON.stringify(await measure(callers.get(port), Number(seconds))));
  }
  process.exit(0);
}

module.exports = {callerCount, fail, run: (connect) => main(connect).catch(fail)};
