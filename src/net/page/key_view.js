// One page of an opened key, and the lock with the same name.
import { addressOf, inDatabase, neighbors, place, trailOf } from "./address.js";
import { fetchJson } from "./api.js";
import { html, link, tableOf } from "./dom.js";
import { counted, indented, number, shown, size, ttl, typeName } from "./format.js";

const COLUMNS = {
  list: ["Index", "Element"],
  set: ["Member"],
  zset: ["Member", "Score"],
  hash: ["Field", "Value"],
  stream: ["ID", "Fields"],
  "ReJSON-RL": ["Member", "Value"],
};

const from = () => trailOf("from").at(-1) ?? "0-0";
const code = (text) => ({ text, tone: "code" });

function facts(pairs) {
  const known = Object.entries(pairs).filter(([, value]) => value !== undefined);
  return html("dl", "", ...known.map(([name, value]) => html("div", "", html("dt", "", name), html("dd", "", value))));
}

function elementsOf({ type, contents: { elements, form } }) {
  const valueOf = (element) => {
    if (element.part) {
      return link(addressOf({ part: encodeURIComponent(element.part), from: undefined }), `${element.value} open`);
    }
    return type === "ReJSON-RL" && form !== "text" ? indented(shown(element, "value")) : shown(element, "value");
  };
  if (form === "text" || form === "document") return html("pre", "code", elements.map(valueOf).join(""));
  const first = Number(from().split("-")[1]);
  const rows = elements.map((element, i) => [code(shown(element, "name") ?? number(first + i)), code(valueOf(element))]);
  return tableOf(COLUMNS[type], type === "set" ? rows.map((row) => row.slice(1)) : rows);
}

function groupsOf({ groups, has_more_groups: hasMore }) {
  const rows = groups.map((group) => [
    code(shown(group, "name", 100)),
    { text: group.lag === undefined ? "unknown" : number(group.lag) },
    { text: number(group.pending) },
    { text: number(group.consumers) },
    code(group.last_delivered_id),
  ]);
  const title = html("h3", "", hasMore ? `The first ${groups.length} groups` : counted(groups.length, "groups"));
  return rows.length === 0 ? [title] : [title, tableOf(["Group", "Lag", "Pending", "Consumers", "Last delivered"], rows)];
}

function lockOf(lock) {
  const { token, waiters, expires_at_ms: expiresAtMs } = lock;
  const holder = { Holder: shown(lock, "owner", 256), "Fencing token": `${token}`, TTL: ttl(expiresAtMs), Waiters: number(waiters) };
  return [html("h3", "", "Lock"), facts(holder)];
}

function noteOf({ type, contents }) {
  if (!contents) return "A lock has this name.";
  if (place().part && contents.elements.length === 0) return "This part of the document is empty, or has been replaced.";
  if (contents.has_more && !contents.next) return "The remaining elements are too large to show.";
  const note = `Page ${trailOf("from").length + 1}${contents.next ? "" : ", the last"}.`;
  return type === "stream" && !contents.groups ? `${note} Groups need the permission for XINFO GROUPS.` : note;
}

export async function load() {
  const { key, part } = place();
  try {
    return await fetchJson(`keys?${inDatabase(`key=${key}&from=${from()}&part=${part ?? ""}`)}`);
  } catch (error) {
    if (error.status === 404) return null;
    throw error;
  }
}

export function render(opened) {
  if (!opened) return { content: [], note: "There is no such key, and no lock with this name is held." };
  const { type, contents, lock } = opened;
  const content = lock ? lockOf(lock) : [];
  if (contents) {
    content.unshift(facts({
      Type: typeName(type),
      TTL: ttl(opened.expires_at_ms),
      Size: counted(contents.size, contents.unit),
      Stored: opened.bytes && size(opened.bytes),
      Revision: `${opened.revision}`,
    }));
    if (contents.groups) content.push(...groupsOf(contents), html("h3", "", "Entries"));
    if (place().part) content.push(html("p", "", link(addressOf({ part: undefined, from: undefined }), "Top of the document")));
    if (contents.elements.length > 0) content.push(elementsOf(opened));
  }
  return { content, note: noteOf(opened), ...neighbors("from", contents?.next) };
}

export const explain = (error) => `Cannot open the key: ${error.message}.`;
