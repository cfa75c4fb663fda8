// The JavaScript code of docs/using/first-program.md. It needs the nodes of `make cluster`, and
// keeps writing while you kill one of them.
import { setTimeout as sleep } from "node:timers/promises";

// begin connect
import Redis from "ioredis";

let client = new Redis(6379, "127.0.0.1");
await client.set("greeting", "hello");
console.log(await client.get("greeting"));
client.disconnect();
// end connect

// begin failover
const sentinels = [6379, 6380, 6381].map((port) => ({ host: "127.0.0.1", port }));
client = new Redis({ sentinels, name: "mymaster", sentinelCommandTimeout: 1000, socketTimeout: 3000 });
// end failover

client.on("error", (error) => console.log(error.message));
for (;; await sleep(500)) {
  console.log(await client.set("greeting", "hello").catch((error) => error.message));
}
