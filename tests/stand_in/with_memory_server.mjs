// Starts two servers with redis-memory-server, which finds the binary in REDISMS_SYSTEM_BINARY.
import assert from "node:assert";
import { Redis } from "ioredis";
import { RedisMemoryServer } from "redis-memory-server";

const servers = [new RedisMemoryServer(), new RedisMemoryServer()];
const clients = await Promise.all(servers.map(async (each) => new Redis(await each.getPort(), await each.getHost())));
try {
  assert.match(await clients[0].info("server"), /metastore/i);
  await clients[0].set("key", "first");
  assert.deepEqual(await Promise.all(clients.map((each) => each.get("key"))), ["first", null]);
} finally {
  clients.forEach((each) => each.disconnect());
  await Promise.all(servers.map((each) => each.stop()));
}
console.log("ok redis-memory-server");
