// Estimates the space of a database by prefix, from a sample of its keys.
import { inDatabase } from "./address.js";
import { listKeys } from "./api.js";
import { byId, html, link, patch, tableOf } from "./dom.js";
import { counted, number, shown, size } from "./format.js";

const SAMPLED_KEYS = 5000; // of each shard
const MAX_REQUESTS = 200;
const MAX_BRANCHES = [10, 3]; // at each level

let measuring = null;

// Rows for the largest prefixes that extend `parent` up to the next colon.
function branchRows(keys, parent, level, rowOf) {
  const branches = new Map();
  for (const entry of keys) {
    const prefix = entry.key?.slice(0, entry.key.indexOf(":", parent.length) + 1) ?? "";
    if (!branches.has(prefix)) branches.set(prefix, []);
    branches.get(prefix).push(entry);
  }
  const isShown = ([prefix, inside]) => prefix && (level === 0 || inside.length > 1);
  const largest = [...branches].filter(isShown).sort(([, a], [, b]) => bytesOf(b) - bytesOf(a)).slice(0, MAX_BRANCHES[level]);
  const rows = largest.flatMap(([prefix, inside]) => {
    branches.delete(prefix);
    return [rowOf(prefix, inside, level), ...(level === 0 ? branchRows(inside, prefix, 1, rowOf) : [])];
  });
  return level === 0 && branches.size > 0 ? [...rows, rowOf("", [...branches.values()].flat(), 0)] : rows;
}

const bytesOf = (keys) => keys.reduce((sum, entry) => sum + (entry.bytes ?? 0), 0);

function contentOf(db, ratio, { keys, cursor }) {
  if (cursor) throw new Error("the database is too large for this page; run metaStore space");
  if (keys.some((entry) => entry.bytes === undefined)) throw new Error("this user has no permission for MEMORY USAGE");
  const about = ratio > 1 ? "~" : "";
  const rowOf = (prefix, inside, level) => [
    { text: prefix ? link(`#db=${db}&prefix=${encodeURIComponent(prefix)}`, `${shown({ prefix }, "prefix", 100)}*`) : "(other keys)",
      tone: level === 0 ? "code" : "code nested" },
    { text: about + number(ratio * inside.length) },
    { text: `${about}${Math.round((100 * inside.filter((entry) => entry.expires_at_ms).length) / inside.length)}%` },
    { text: about + size(ratio * bytesOf(inside)), fraction: bytesOf(inside) / bytesOf(keys) },
  ];
  const note = `From ${counted(keys.length, "keys")} that you may read, at ${new Date().toLocaleTimeString()}.` +
    (ratio > 1 ? " A sample can miss a few very large keys; metaStore space takes a larger one." : "");
  return [tableOf(["Prefix", "Keys", "With TTL", "Size"], branchRows(keys, "", 0, rowOf)), html("p", "empty", note)];
}

export async function measure(db, keyCount) {
  measuring?.abort();
  const { signal } = (measuring = new AbortController());
  const show = (...content) => signal.aborted || patch(byId("prefixes"), html("h2", "", `Space by prefix in database ${db}`), ...content);
  const ratio = Math.max(1, Math.ceil(keyCount / SAMPLED_KEYS));
  byId("prefixes").hidden = false;
  show(html("p", "empty", "Measuring…"));
  try {
    show(...contentOf(db, ratio, await listKeys(inDatabase(`sample=${ratio}`, db), "0", Infinity, MAX_REQUESTS, signal)));
  } catch (error) {
    show(html("p", "failed", `Cannot measure: ${error.message}.`));
  }
}
