// LangGraph's long-term memory. It finds every item through an index, even by its key.
import assert from "node:assert/strict";
import { RedisStore } from "@langchain/langgraph-checkpoint-redis/store";
import { createClient } from "redis";
import { DIMENSIONS, earlyNotes, embeddings, expectNearest, notes } from "./notes.mjs";
import { connect, writeThroughKill, WRITES } from "./support.mjs";

const client = await connect(createClient);
const store = new RedisStore(client, { index: { dims: DIMENSIONS, embed: embeddings } });
const QUESTION = "a grey owl";
const namespace = ({ user }) => [user, "notes"];
const key = ({ n }) => `note-${n}`;
const put = (note) => store.put(namespace(note), key(note), note);

async function queries(stored) {
  for (const note of stored) {
    assert.deepEqual((await store.get(namespace(note), key(note)))?.value, note);
  }
  assert.equal(await store.get(["bob-2", "notes"], "note-0"), null);
  const bobs = stored.filter(({ user }) => user === "bob-2");
  const listed = await store.search(["bob-2"], { limit: WRITES });
  assert.deepEqual(listed.map(({ value }) => value).sort((a, b) => a.n - b.n), bobs);
  for (const [prefix, candidates] of [[[], stored], [["bob-2"], bobs]]) {
    const found = await store.search(prefix, { query: QUESTION, limit: 12 });
    expectNearest(found.map(({ value, score }) => [value.text, 2 - 2 * score]), QUESTION, 12,
      candidates);
  }
  assert.deepEqual(await store.listNamespaces(), notes.slice(0, 3).map(namespace));
  const { totalDocuments, vectorDocuments } = await store.getStatistics();
  assert.deepEqual([totalDocuments, vectorDocuments], [stored.length, stored.length]);
}

await store.setup();
for (const note of earlyNotes) await put(note);
await queries(earlyNotes);

await writeThroughKill(client, (n) => put(notes[n]));

await store.setup();
await queries(notes);
const changed = { ...notes[1], text: "the grey owl sleeps" };
await put(changed);
await store.delete(namespace(notes[0]), key(notes[0]));
await queries([changed, ...notes.slice(2)]);
await store.close();
