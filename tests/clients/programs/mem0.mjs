// mem0's memory layer. It opens its own connections, and recreates its index at every start.
import assert from "node:assert/strict";
import { Memory } from "mem0ai/oss";
import { DIMENSIONS, earlyNotes, embeddings, expectNearest, notes } from "./notes.mjs";
import { countOutages, url, writeThroughKill, WRITES } from "./support.mjs";

// The stand-in for the language model extracts the user's message as the only fact.
const extractor = {
  async invoke(messages) {
    const [, text] = messages.at(-1).content.match(/## New Messages\nuser: (.*)/);
    return { content: JSON.stringify({ memory: [{ id: "0", text }] }) };
  },
};
const start = () => new Memory({
  llm: { provider: "langchain", config: { model: extractor } },
  embedder: { provider: "langchain", config: { model: embeddings } },
  vectorStore: {
    provider: "redis",
    config: { redisUrl: url, collectionName: "notes", embeddingModelDims: DIMENSIONS },
  },
  disableHistory: true,
});
const QUESTION = "grey owl running";
// mem0 searches for a fact before it stores it, so a repeated call adds nothing.
const add = (memory, { text, user }) => memory.add(text, { userId: user });
const everything = async (memory, user) =>
  (await memory.getAll({ filters: { user_id: user }, topK: WRITES })).results;

async function queries(memory, stored) {
  for (const user of ["ann-1", "bob-2"]) {
    const own = stored.filter((note) => note.user === user);
    assert.deepEqual((await everything(memory, user)).map((item) => item.memory).sort(),
      own.map(({ text }) => text).sort());
    const { results } = await memory.search(QUESTION,
      { filters: { user_id: user }, topK: WRITES, explain: true });
    // mem0 ranks by the similarity plus a boost from its second index, which holds entities.
    const found = results.map((item) => [item.memory, 1 - item.score_details.semanticScore]);
    expectNearest(found.sort((a, b) => a[1] - b[1]).slice(0, 12), QUESTION, 12, own);
    assert.ok(results.some((item) => item.score_details.entityBoost > 0));
  }
}

const first = start();
for (const note of earlyNotes) await add(first, note);
await queries(first, earlyNotes);

await writeThroughKill(countOutages(first.vectorStore.client), (n) => add(first, notes[n]));

await queries(first, notes);
const second = start();
await queries(second, notes);
const anns = await everything(second, "ann-1");
const id = (note) => anns.find((item) => item.memory === note.text).id;
const changed = { ...notes[0], text: "grey owl running home" };
await second.update(id(notes[0]), changed.text);
await second.delete(id(notes[3]));
await queries(second, [changed, ...notes.slice(1).filter(({ n }) => n !== 3)]);
await second.deleteAll({ userId: "bob-2" });
assert.deepEqual(await everything(second, "bob-2"), []);
// A Memory has no method that closes its connections.
process.exit(0);
