// Shows the listing or the key that the address names, and keeps reading it again.
import { addressOf, decodeKey, place } from "./address.js";
import { byId, html, patch } from "./dom.js";
import { period, shown } from "./format.js";
import * as keyList from "./key_list.js";
import * as keyView from "./key_view.js";

const DATABASES = 16;
const TYPING_PAUSE_MS = 250;
const MIN_REFRESH_MS = 2000;
const MAX_REFRESH_MS = 60000;
// Within those bounds, an open page keeps the node busy for this fraction of the time.
const MAX_DUTY = 0.02;

let current = null; // what is shown; a new place replaces it
let typingTimer = null;

function draw() {
  if (!current) return;
  const { view, data, error, readAt } = current;
  const page = readAt ? view.render(data) : { content: [], note: "Reading…" };
  // The old rows stay until the first new ones are here, so the buttons do not jump.
  if (readAt || error) patch(byId("key-content"), ...page.content);
  byId("key-note").className = error ? "failed" : "empty";
  patch(byId("key-note"), error ? view.explain(error) : page.note);
  patch(byId("key-age"), readAt ? `Read ${period((performance.now() - readAt) / 1000)} ago.` : "");
  for (const id of ["previous", "next"]) {
    // A disabled button would lose the focus.
    Object.assign(byId(id), { value: page[id] || "", ariaDisabled: `${!page[id]}` });
  }
}

async function refresh(reading) {
  if (reading !== current) return;
  const began = performance.now();
  try {
    if (!document.hidden || !reading.readAt) {
      const data = await reading.view.load(reading.cancel.signal);
      Object.assign(reading, { data, error: null, readAt: performance.now() });
    }
  } catch (error) {
    reading.error = error;
    if (error.status < 500) reading.readAt = null; // what was read may be forbidden now
  }
  draw();
  // Asking again would not help, and would fill the audit log.
  if (reading.error?.status < 500) return;
  const waitMs = reading.error ? 0 : (performance.now() - began) / MAX_DUTY;
  setTimeout(refresh, Math.min(MAX_REFRESH_MS, Math.max(MIN_REFRESH_MS, waitMs)), reading);
}

export function showPlace() {
  const { db = "0", prefix, key } = place();
  const isOpen = key !== undefined;
  const [wasOpen, lastKey] = [current?.view === keyView, current?.key];
  current?.cancel.abort();
  document.body.classList.toggle("key-open", isOpen);
  byId("db").value = db;
  if (!typingTimer) byId("prefix").value = decodeKey(prefix ?? "").key ?? "";
  byId("key-back").href = addressOf({ prefix: prefix ?? "", key: undefined, part: undefined, from: undefined });
  if (isOpen) patch(byId("key-name"), shown(decodeKey(key), "key", 1000) || '""', html("small", "empty", ` in database ${db}`));
  current = isOpen || prefix !== undefined ? { view: isOpen ? keyView : keyList, key, cancel: new AbortController() } : null;
  byId("key-pager").hidden = !current;
  if (!current || key !== lastKey) patch(byId("key-content"));
  if (isOpen !== wasOpen) byId(isOpen ? "key-name" : "prefix").focus();
  byId("key-content").scrollTop = 0;
  draw();
  if (current) refresh(current);
}

// Lists the keys with the typed prefix, or opens the key with that name.
export function search(opens = false) {
  clearTimeout(typingTimer);
  typingTimer = null;
  const text = encodeURIComponent(byId("prefix").value);
  const address = `#db=${byId("db").value}&prefix=${text}${opens ? `&key=${text}` : ""}`;
  if (address === location.hash) showPlace();
  else if (opens || !current) location.hash = address;
  else location.replace(address);
}

byId("db").append(...Array.from({ length: DATABASES }, (_, db) => new Option(db)));
byId("db").addEventListener("change", () => search());
byId("prefix").addEventListener("input", () => {
  clearTimeout(typingTimer);
  typingTimer = setTimeout(search, TYPING_PAUSE_MS);
});
byId("keys").addEventListener("submit", (event) => {
  event.preventDefault();
  search(event.submitter?.id === "open");
});
byId("key-pager").addEventListener("click", ({ target }) => target.value && (location.hash = target.value));
addEventListener("hashchange", showPlace);
setInterval(draw, 1000);
