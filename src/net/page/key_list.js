// One page of the keys with a prefix.
import { addressOf, encodeKey, inDatabase, neighbors, place, trailOf } from "./address.js";
import { listKeys } from "./api.js";
import { html, link, tableOf } from "./dom.js";
import { counted, shown, ttl, typeName } from "./format.js";

// A page ends at either of these. Responses can be empty.
const KEYS_PER_PAGE = 100;
const MAX_REQUESTS_PER_PAGE = 20;
const MAX_PREVIEW_CHARACTERS = 200;
const MAX_ELEMENT_CHARACTERS = 60; // if there are several

// Each element has a box of its own, so no text in it can pass for a separator.
function valueCell({ elements, has_more: hasMore }) {
  if (hasMore && elements.length === 0) return { text: "too large to preview", tone: "empty" };
  const most = elements.length > 1 ? MAX_ELEMENT_CHARACTERS : MAX_PREVIEW_CHARACTERS;
  const boxes = elements.map((element) => {
    const name = shown(element, "name", most);
    const label = name === undefined ? [] : [html("b", "", name || '""'), " "];
    return html("span", "element", ...label, shown(element, "value", most));
  });
  return { text: html("span", "", ...boxes, hasMore ? "…" : ""), tone: "code" };
}

function keyRow({ name, entry }) {
  return [
    { text: entry.key_length ? name : link(addressOf({ key: encodeKey(entry) }), name), tone: "code" },
    { text: typeName(entry.type), tone: "plain" },
    { text: ttl(entry.expires_at_ms) },
    { text: entry.preview ? counted(entry.preview.size, entry.preview.unit) : "" },
    entry.preview ? valueCell(entry.preview) : { text: "no permission", tone: "empty" },
  ];
}

export function load(signal) {
  const query = inDatabase(`preview&prefix=${place().prefix ?? ""}`);
  return listKeys(query, trailOf("pages").at(-1) ?? "0", KEYS_PER_PAGE, MAX_REQUESTS_PER_PAGE, signal);
}

export function render({ keys, cursor, is_filtered: isFiltered }) {
  const named = keys.map((entry) => ({ name: shown(entry, "key", MAX_PREVIEW_CHARACTERS) || '""', entry }));
  named.sort((a, b) => (a.name > b.name) - (a.name < b.name));
  const page = trailOf("pages").length + 1;
  const order = ` on page ${page}. Pages are not in the order of names; a longer prefix narrows the search.`;
  const hidden = " This user sees only the keys that it is permitted to GET, so there may be others.";
  return {
    content: keys.length > 0 ? [tableOf(["Key", "Type", "TTL", "Size", "Value"], named.map(keyRow))] : [],
    note: counted(keys.length, "keys") + (cursor || page > 1 ? order : ".") + (isFiltered ? hidden : ""),
    ...neighbors("pages", cursor),
  };
}

export const explain = (error) =>
  error.message.includes("'scan'") ? `Cannot list keys: ${error.message}. You can still open a key by its name.`
                       : `Cannot list keys: ${error.message}.`;
