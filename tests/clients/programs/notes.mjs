// The documents of the vector programs, a stand-in for an embedding model, and exact answers.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { numbers } from "./support.mjs";

export const DIMENSIONS = 32;
const COLORS = ["red", "green", "blue", "grey", "white"];
const ANIMALS = ["fox", "owl", "bear", "wolf", "hare", "crow", "seal"];

export const notes = numbers.map((n) => ({
  n,
  text: `${COLORS[n % 5]} ${ANIMALS[n % 7]} running past marker${n}`,
  user: ["ann-1", "bob-2", "cat-3"][n % 3],
}));
// These are written and queried before the leader is killed.
export const earlyNotes = notes.slice(0, 60);

// Each word adds a pseudorandom vector, so texts that share words are close.
function embed(text) {
  const vector = Array(DIMENSIONS).fill(0);
  for (const word of text.toLowerCase().match(/\w+/g)) {
    createHash("sha256").update(word).digest().forEach((byte, i) => (vector[i] += byte / 128 - 1));
  }
  return vector;
}

export const embeddings = {
  embedQuery: async (text) => embed(text),
  embedDocuments: async (texts) => texts.map(embed),
};

function cosineDistance(a, b) {
  const dot = (x, y) => x.reduce((sum, element, i) => sum + element * y[i], 0);
  return 1 - dot(a, b) / Math.sqrt(dot(a, a) * dot(b, b));
}

// `found` has a text and a cosine distance for each result, in the order of the reply.
export function expectNearest(found, question, k, candidates) {
  const expected = candidates
    .map(({ text }) => [text, cosineDistance(embed(question), embed(text))])
    .sort((a, b) => a[1] - b[1])
    .slice(0, k);
  assert.ok(expected.length > 0);
  assert.deepEqual(found.map(([text]) => text), expected.map(([text]) => text));
  found.forEach(([text, distance], i) =>
    assert.ok(Math.abs(distance - expected[i][1]) < 1e-5, `${text} is at ${distance}`));
}
