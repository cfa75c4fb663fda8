// Shared by the programs that module_programs.py runs. It sets REDIS_URL and LEADER_PID.
import assert from "node:assert/strict";
import { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

export const url = process.env.REDIS_URL;
export const WRITES = 300;
const WRITERS = 4;
const OUTAGE = /Socket closed|ECONNRESET|EPIPE|CLUSTERDOWN|LOADING|UNKNOWNOUTCOME/;

// The libraries catch failures of their telemetry, so throwing here would hide an outside call.
const connectSocket = Socket.prototype.connect;
Socket.prototype.connect = function (...args) {
  const { host, port } = args.flat()[0];
  if (`${host}:${port}` !== new URL(url).host) {
    console.error(`the program tried to connect to ${host}:${port} instead of ${url}`);
    process.exit(1);
  }
  return connectSocket.apply(this, args);
};

export function killLeader() {
  process.kill(Number(process.env.LEADER_PID), "SIGKILL");
}

// node-redis reconnects by itself if its errors have a listener.
export function countOutages(client) {
  client.outages = 0;
  return client.on("error", () => client.outages++);
}

export async function connect(createClient, options = {}) {
  const client = countOutages(createClient({ url, ...options }));
  await client.connect();
  return client;
}

// Calls write(n) for each n below WRITES, several at a time, and kills the leader halfway.
// A call that the outage interrupts is repeated.
export async function writeThroughKill(client, write) {
  let next = 0;
  async function writer() {
    for (let n = next++; n < WRITES; n = next++) {
      if (n === WRITES / 2) killLeader();
      for (;;) {
        try {
          await write(n);
          break;
        } catch (error) {
          if (!OUTAGE.test(error.message)) throw error;
          await sleep(20);
        }
      }
    }
  }
  await Promise.all(Array.from({ length: WRITERS }, writer));
  assert.ok(client.outages > 0, "the client did not lose its connection");
}

export const numbers = Array.from({ length: WRITES }, (_, n) => n);
