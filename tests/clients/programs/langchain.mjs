// The two vector stores of @langchain/redis, which keep hashes under an HNSW index.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { FluentRedisVectorStore, Geo, Num, RedisVectorStore, Tag, Text } from "@langchain/redis";
import { earlyNotes, embeddings, expectNearest, notes } from "./notes.mjs";
import { connect, writeThroughKill, WRITES } from "./support.mjs";

// The library depends on an older node-redis than the other programs use.
const { createClient } = createRequire(import.meta.resolve("@langchain/redis"))("redis");
const redisClient = await connect(createClient);
const QUESTION = "a grey owl";

async function expectMatches(store, filter, k, candidates) {
  const found = await store.similaritySearchWithScore(QUESTION, k, filter);
  expectNearest(found.map(([doc, distance]) => [doc.pageContent, distance]), QUESTION, k, candidates);
  return found.map(([doc]) => doc);
}

// It has the default options, and numbers its keys from FT.INFO's num_docs.
const basic = new RedisVectorStore(embeddings, { redisClient, indexName: "basic" });
async function extendBasic(from, to) {
  await basic.addDocuments(notes.slice(from, to).map(({ text, user }) => (
    { pageContent: text, metadata: { readers: `everybody ${user} ` } })));
  const stored = notes.slice(0, to);
  await expectMatches(basic, undefined, 10, stored);
  const [first] = await expectMatches(basic, ["ann-1", "cat-3"], 3,
    stored.filter(({ user }) => user !== "bob-2"));
  const { user } = stored.find(({ text }) => text === first.pageContent);
  assert.deepEqual(first.metadata, { readers: `everybody ${user} ` });
}

const fluent = new FluentRedisVectorStore(embeddings, {
  redisClient,
  indexName: "fluent",
  // A search that visits every node of the graph has the exact result.
  indexOptions: { ALGORITHM: "HNSW", DISTANCE_METRIC: "COSINE", EF_RUNTIME: 2 * WRITES },
  customSchema: [
    { name: "users", type: "tag" },
    { name: "n", type: "numeric" },
    { name: "place", type: "geo" },
  ],
});

async function add({ n, text, user }) {
  const metadata = { users: [user, "all"], n, place: `${n % 10},0` };
  try {
    await fluent.addDocuments([{ pageContent: text, metadata }], { keys: [`doc:fluent:${n}`] });
  } catch (error) {
    // The library takes an FT.INFO that the outage interrupts for a missing index.
    if (!/Index already exists/.test(error.message) || redisClient.outages === 0) throw error;
    await add({ n, text, user });
  }
}

async function queries(stored) {
  const expect = (filter, predicate) => expectMatches(fluent, filter, 12, stored.filter(predicate));
  await expect(undefined, () => true);
  await expect(Tag("users").eq("bob-2"), ({ user }) => user === "bob-2");
  await expect(Tag("users").ne("bob-2").and(Num("n").between(10, 200)),
    ({ user, n }) => user !== "bob-2" && n >= 10 && n <= 200);
  await expect(Text("content").eq("red fox"), ({ text }) => text.startsWith("red fox"));
  await expect(Text("content").match("runs seals"), ({ text }) => text.includes("seal"));
  await expect(Text("content").wildcard("gre*").or(Text("content").fuzzy("wihte")),
    ({ text }) => /^(gre|white)/.test(text));
  // A degree of longitude is 111 km at the equator.
  await expect(Geo("place").within(4, 0, 120, "km"), ({ n }) => Math.abs((n % 10) - 4) <= 1);
  const [only] = await expect(Num("n").eq(7), ({ n }) => n === 7);
  assert.deepEqual(only.metadata, { users: ["bob-2", "all"], n: 7, place: [7, 0] });
}

await extendBasic(0, 5);
for (const note of earlyNotes) await add(note);
await queries(earlyNotes);

await writeThroughKill(redisClient, (n) => add(notes[n]));

await extendBasic(5, 10);
await queries(notes);
const owls = notes.filter(({ text }) => text.includes("owl"));
await fluent.delete({ ids: owls.map(({ n }) => `${n}`) });
await queries(notes.filter((note) => !owls.includes(note)));
await fluent.delete({ deleteAll: true });
assert.deepEqual([await redisClient.keys("doc:fluent:*"), await redisClient.ft._list()],
  [[], ["basic"]]);
await redisClient.quit();
