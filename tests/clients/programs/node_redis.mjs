// The JSON, Bloom and search clients of node-redis. The argument is the protocol version.
import assert from "node:assert/strict";
import { createClient, RESP_TYPES } from "redis";
import { connect, numbers, writeThroughKill, WRITES } from "./support.mjs";

const client = await connect(createClient, { RESP: Number(process.argv[2]) });
const { json, bf, ft } = client;
// Some replies are objects without a prototype.
const same = (actual, expected) => assert.deepEqual(JSON.parse(JSON.stringify(actual)), expected);

async function documents(key) {
  const cart = { owner: "Zoë", open: true, total: 2.5, items: [{ n: 1 }, { n: 4 }], note: null };
  same(await json.set(key, "$", cart), "OK");
  same(await json.set(key, "$", {}, { condition: "NX" }), null);
  same(await json.get(key), cart);
  same(await json.get(key, { path: "$.items[?(@.n>1)].n" }), [4]);
  same(await json.get(key, { path: ["$.open", "$..n"] }), { "$.open": [true], "$..n": [1, 4] });
  same(await json.type(key, { path: "$.total" }), ["number"]);
  same(await json.numIncrBy(key, "$..n", 2), [3, 6]);
  same(await json.numMultBy(key, "$.total", 3), [7.5]);
  same(await json.toggle(key, "$.open"), [0]);
  same(await json.strAppend(key, "!", { path: "$.owner" }), [5]);
  same(await json.strLen(key, { path: "$.*" }), [5, null, null, null, null]);
  same(await json.arrAppend(key, "$.items", "a", "b"), [4]);
  same(await json.arrInsert(key, "$.items", 0, 7), [5]);
  same(await json.arrIndex(key, "$.items", "a"), [3]);
  same(await json.arrPop(key, { path: "$.items" }), ["b"]);
  same(await json.arrTrim(key, "$.items", 0, 1), [2]);
  same(await json.arrLen(key, { path: ".items" }), 2);
  same(await json.merge(key, "$", { note: null, paid: { by: "card" } }), "OK");
  same(await json.objKeys(key, { path: "$" }), [["owner", "open", "total", "items", "paid"]]);
  same(await json.objLen(key, { path: "$.paid" }), [1]);
  same(await json.clear(key, { path: "$.paid" }), 1);
  same(await json.del(key, { path: "$.total" }), 1);
  same(await json.get(key), { owner: "Zoë!", open: false, items: [7, { n: 3 }], paid: {} });
  same(await json.mSet([{ key: `${key}:2`, path: "$", value: { owner: "Al" } }]), "OK");
  same(await json.mGet([key, `${key}:2`, "missing"], "$.owner"), [["Zoë!"], ["Al"], null]);
  assert.ok((await json.debugMemory(key)) > 0);
}

async function filters(key) {
  same(await bf.reserve(key, 0.001, 1000, { EXPANSION: 4 }), "OK");
  await assert.rejects(bf.reserve(key, 0.001, 1000), /item exists/);
  same([await bf.add(key, "a"), await bf.add(key, "a")], [true, false]);
  same(await bf.mAdd(key, ["a", "b"]), [false, true]);
  same(await bf.insert(key, ["c"], { NOCREATE: true }), [true]);
  same([await bf.exists(key, "c"), await bf.card(key)], [true, 3]);
  const { Size: size, ...info } = await bf.info(key);
  assert.ok(size > 1000);
  same(info, {
    Capacity: 1000, "Number of filters": 1, "Number of items inserted": 3, "Expansion rate": 4,
  });
  const binary = client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
  for (let part = await binary.bf.scanDump(key, 0); part.iterator !== 0; ) {
    await bf.loadChunk(`${key}:copy`, part.iterator, part.chunk);
    part = await binary.bf.scanDump(key, part.iterator);
  }
  same(await bf.mExists(`${key}:copy`, ["a", "b", "c", "d"]), [true, true, true, false]);
}

const order = (n) => ({ n, state: n % 3 ? "open" : "on-hold", labels: [`l${n % 5}`, "all"] });

async function queries() {
  const all = await ft.search("orders", "*", { SORTBY: "n", LIMIT: { from: 0, size: 1000 } });
  same(all.documents, numbers.map((n) => ({ id: `order:${n}`, value: order(n) })));
  // In dialect 1, a minus without parentheses would negate all the conditions after it.
  const query = "@state:{on\\-hold} (-@label:{l0|l1}) @n:[$least +inf]";
  const page = await ft.search("orders", query, {
    PARAMS: { least: 100 },
    SORTBY: { BY: "n", DIRECTION: "DESC" },
    LIMIT: { from: 1, size: 2 },
    RETURN: ["n"],
  });
  const matches = numbers.filter((n) => n % 3 === 0 && n % 5 > 1 && n >= 100).reverse();
  same(page.total, matches.length);
  same(page.documents, matches.slice(1, 3).map((n) => ({ id: `order:${n}`, value: { n: `${n}` } })));
  same((await ft.searchNoContent("orders", "@n:[(6 7]")).documents, ["order:7"]);
  same((await ft.search("users", "@city:{oslo}")).documents, [
    { id: "user:1", value: { city: "Oslo", age: "30" } },
  ]);
  const info = await ft.info("orders");
  same([info.index_name, Number(info.num_docs), info.percent_indexed], ["orders", WRITES, 1]);
  same(info.index_definition.key_type, "JSON");
  same(info.attributes.map((field) => field.attribute), ["n", "state", "label"]);
  same((await ft._list()).sort(), ["orders", "users"]);
  await assert.rejects(ft.create("users", { city: "TAG" }), /Index already exists/);
  await assert.rejects(ft.create("shapes", { outline: "GEOSHAPE" }), /GEOSHAPE/);
  same(await ft.dropIndex("users", { DD: true }), "OK");
  await assert.rejects(ft.search("users", "*"), /no such index|Unknown index name/i);
}

async function textAndVectors(index) {
  const point = (x) => Buffer.from(new Float32Array([x, 0]).buffer);
  await ft.create(index, {
    body: "TEXT",
    kind: "TAG",
    v: { type: "VECTOR", ALGORITHM: "FLAT", TYPE: "FLOAT32", DIM: 2, DISTANCE_METRIC: "L2" },
  }, { PREFIX: `${index}:` });
  for (const [n, body] of ["running shoes", "red shoes", "a red hat"].entries()) {
    await client.hSet(`${index}:${n}`, { body, kind: body.split(" ").at(-1), v: point(n) });
  }
  same((await ft.searchNoContent(index, "runs")).documents, [`${index}:0`]);
  const near = await ft.search(index, "red=>[KNN 2 @v $p AS d]", {
    PARAMS: { p: point(5) }, RETURN: ["d"], SORTBY: "d", DIALECT: 2,
  });
  same(near.documents, [
    { id: `${index}:2`, value: { d: "9" } }, { id: `${index}:1`, value: { d: "16" } },
  ]);
  const fused = await ft.hybrid(index, {
    SEARCH: { query: "shoes" },
    VSIM: { field: "@v", vector: "$p", method: { type: "KNN", K: 2 } },
    COMBINE: { method: { type: "RRF", CONSTANT: 0 }, YIELD_SCORE_AS: "rank" },
    LOAD: "@body", LIMIT: { offset: 0, count: 1 }, PARAMS: { p: point(-1) },
  });
  same([fused.totalResults, fused.results], [2, [{ body: "running shoes", rank: "2" }]]);
  const kinds = await ft.aggregate(index, "*", {
    STEPS: [
      { type: "GROUPBY", properties: "@kind", REDUCE: { type: "COUNT", AS: "n" } },
      { type: "SORTBY", BY: "@kind" },
    ],
  });
  same(kinds.results, [{ kind: "hat", n: "1" }, { kind: "shoes", n: "2" }]);
  same(await ft.dropIndex(index, { DD: true }), "OK");
}

await documents("before");
await textAndVectors("early");
await filters("before:filter");
await client.hSet("user:1", { city: "Oslo", age: 30 });
await ft.create("users", { city: "TAG", age: "NUMERIC" }, { PREFIX: "user:" });
await ft.create("orders", {
  "$.n": { type: "NUMERIC", AS: "n", SORTABLE: true },
  "$.state": { type: "TAG", AS: "state" },
  "$.labels[*]": { type: "TAG", AS: "label" },
}, { ON: "JSON", PREFIX: "order:" });

await writeThroughKill(client, async (n) => {
  await json.set(`order:${n}`, "$", order(n));
  await bf.add("seen", `order:${n}`);
  same((await ft.searchNoContent("orders", `@n:[${n} ${n}]`)).documents, [`order:${n}`]);
});

same(await bf.mExists("seen", numbers.map((n) => `order:${n}`)), numbers.map(() => true));
await queries();
await documents("after");
await textAndVectors("late");
await filters("after:filter");
await client.close();
