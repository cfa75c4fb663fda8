// A redis-om repository. The argument is its data structure, JSON or HASH.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { EntityId, Repository, Schema } from "redis-om";
import { connect, numbers, writeThroughKill, WRITES } from "./support.mjs";

// redis-om depends on an older node-redis than the other programs use.
const { createClient } = createRequire(import.meta.resolve("redis-om"))("redis");
const client = await connect(createClient);
const fields = {
  artist: { type: "string" },
  genres: { type: "string[]" },
  number: { type: "number", sortable: true },
  inPrint: { type: "boolean" },
  released: { type: "date" },
  title: { type: "text", sortable: true },
  studio: { type: "point" },
};
const repository = (schema) =>
  new Repository(new Schema("album", schema, { dataStructure: process.argv[2] }), client);
const TITLES = ["Wide World", "a world so wide", "Running Home", "blue words", "Zebra"];
const album = (n) => ({
  artist: ["Ann & The Bees", "Céline, Jr.", "d-side"][n % 3],
  genres: n % 4 ? ["rock"] : ["rock", "free jazz"],
  number: n,
  inPrint: n % 2 === 0,
  released: new Date(Date.UTC(2000, 0, 1 + n)),
  title: TITLES[n % 5],
  studio: { longitude: n % 7, latitude: 0 },
  price: `${n % 10}`,
});

let albums = repository(fields);
await albums.createIndex();
let saved = numbers.slice(0, 50);

async function expectMatches(search, predicate) {
  const found = await search.sortAscending("number").return.all();
  const expected = saved.map(album).filter(predicate);
  assert.ok(expected.length > 0);
  assert.deepEqual(found.map((entity) => Object.fromEntries(Object.entries(entity))), expected);
  assert.equal(await search.return.count(), expected.length);
}

const where = (field) => albums.search().where(field);

async function wordsAndPlaces() {
  const titled = (...positions) => (a) => positions.includes(TITLES.indexOf(a.title));
  await expectMatches(where("title").matches("world wide"), titled(0, 1));
  await expectMatches(where("title").matches("runs"), titled(2));
  await expectMatches(where("title").matches("wor*"), titled(0, 1, 3));
  await expectMatches(where("title").matches("wide wor*"), titled(0, 1));
  await expectMatches(where("title").matchesExactly("wide world"), titled(0));
  await expectMatches(where("title").does.not.matchExactly("wide world"), titled(1, 2, 3, 4));
  await expectMatches(where("title").matches("wrld", { fuzzyMatching: true }), titled(0, 1));
  // A degree of longitude is 111 km at the equator.
  const around = (circle) => circle.origin(3, 0).radius(120).kilometers;
  await expectMatches(where("studio").inRadius(around).and("title").matches("zebra"),
    (a) => Math.abs(a.studio.longitude - 3) <= 1 && a.title === "Zebra");
  const sorted = await albums.search().sortAscending("title").return.all({ pageSize: WRITES });
  assert.deepEqual(sorted.map((a) => a.title.toLowerCase()),
    saved.map((n) => album(n).title.toLowerCase()).sort());
}

for (const n of saved) await albums.save(`${n}`, album(n));
await wordsAndPlaces();
await writeThroughKill(client, (n) => albums.save(`${n}`, album(n)));
saved = numbers;
await wordsAndPlaces();

const day = album(40).released;
await expectMatches(albums.search(), () => true);
for (const { artist } of [0, 1, 2].map(album)) {
  await expectMatches(where("artist").equals(artist), (a) => a.artist === artist);
}
await expectMatches(where("genres").contains("free jazz").and("number").between(10, 99),
  (a) => a.genres.length === 2 && a.number >= 10 && a.number <= 99);
await expectMatches(where("inPrint").is.false().or("released").before(day),
  (a) => !a.inPrint || a.released < day);
await expectMatches(where("artist").not.equals("d-side").and("number").greaterThan(250),
  (a) => a.artist !== "d-side" && a.number > 250);
assert.equal((await albums.search().return.max("number"))[EntityId], `${WRITES - 1}`);
assert.deepEqual(await albums.search().sortDescending("number").return.pageOfIds(1, 2),
  [`${WRITES - 2}`, `${WRITES - 3}`]);

const changed = await albums.fetch("7");
changed.artist = "Solo";
await albums.save(changed);
assert.deepEqual(await where("artist").equals("solo").return.allIds(), ["7"]);
await albums.remove("7");
await albums.expire("8", 0);
assert.equal(await albums.search().return.count(), WRITES - 2);

// A changed schema makes redis-om drop the index and build it again from the existing keys.
albums = repository({ ...fields, price: { type: "string" } });
await albums.createIndex();
await expectMatches(where("price").equals("8"), (a) => a.price === "8" && a.number !== 8);
await client.quit();
