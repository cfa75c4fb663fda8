// Polls status.json, shows its tables, and plots the differences between successive histograms.
// The key browser reads /-/keys with the viewer's credentials.
// Text from the server enters the page only as text nodes.

const POLL_MS = 1000;
const TIMEOUT_MS = 4000;
// The plots use the shortest of these windows that holds all samples.
const WINDOWS_S = [60, 120, 300];
const HIDDEN_WHEN_EMPTY = ["alarms", "moves", "snapshots", "import"];
// One listing, or one click on its button, ends at either of these. Responses can be empty.
const KEYS_PER_PAGE = 100;
const MAX_REQUESTS_PER_STEP = 20;
const MAX_PREVIEW_CHARS = 200;
const MAX_ELEMENT_CHARS = 60; // if there are several
const LIST_TIMEOUT_MS = 30000;
const TYPING_PAUSE_MS = 250;

const byId = (id) => document.getElementById(id);
const rendered = new Map(); // the JSON of each table on the page
let samples = [];
let previous = null;
let leaderTerm = null;
let clockOffsetMs = 0; // the node's clock minus the browser's
let listing = null; // the key browser's current search
let typingTimer;

function html(tag, className, ...children) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...children);
  return element;
}

function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

// Twelve hues, with neighboring indexes far apart.
function colored(element, index) {
  element.style.color = `oklch(var(--shade) 0.15 ${260 + 150 * index})`;
  return element;
}

// A member chooses its own host, so only an HTTP origin is taken from its URL.
function memberLink(url, text) {
  if (!/^https?:\/\//.test(url) || !URL.canParse(url)) return text;
  return Object.assign(html("a", "", text), { href: `${new URL(url).origin}/-/status` });
}

function tableCell({ text, tone, fraction, url }) {
  const cell = html("td", "", html("span", tone, url ? memberLink(url, text) : text));
  if (fraction !== undefined) {
    const fill = html("div");
    fill.style.width = `${100 * fraction}%`;
    cell.append(html("div", "bar", fill));
  }
  return cell;
}

function tableOf(columns, rows) {
  const body = html("tbody");
  if (columns.length > 0) body.append(html("tr", "", ...columns.map((name) => html("th", "", name))));
  body.append(...rows.map((row) => html("tr", "", ...row.map(tableCell))));
  return html("table", "", body);
}

function showTable(table) {
  const section = byId(table.id);
  const json = JSON.stringify(table);
  // An upgraded node may send tables that this page does not have.
  if (!section || rendered.get(table.id) === json) return;
  // Replacing the rows would drop the selection of a user who is copying a command.
  const selection = getSelection();
  if (table.id === "slow" && !selection.isCollapsed && section.contains(selection.anchorNode)) {
    return;
  }
  rendered.set(table.id, json);
  const empty = table.rows.length === 0;
  section.hidden = empty && HIDDEN_WHEN_EMPTY.includes(table.id);
  section.replaceChildren(
    html("h2", "", table.title),
    empty ? html("p", "empty", "None") : tableOf(table.columns, table.rows),
  );
}

// The bar divides the memory in use. Scaled to the budget, it would usually be almost empty.
function showMemory(table, parts) {
  const [stack, legend] = [html("div", "stack empty"), html("p", "legend empty")];
  for (const [i, { label, size, bytes }] of parts.entries()) {
    if (bytes === 0) continue;
    const segment = Object.assign(html("div"), { title: `${label} ${size}` });
    segment.style.flexGrow = bytes;
    // The last part is what the others leave of the resident memory.
    const tinted = (element) => (i + 1 < parts.length ? colored(element, i) : element);
    stack.append(tinted(segment));
    legend.append(tinted(html("span", "", segment.title)));
  }
  const resident = html("p", "empty", table.rows[0].map((cell) => cell.text).join(" "));
  byId("memory").replaceChildren(html("h2", "", table.title), resident, stack, legend);
}

// Bucket i counts times below 2^i microseconds. Returns null if all are empty.
function percentileUs(buckets, count, fraction) {
  let rank = count * fraction;
  for (const [i, inBucket] of buckets.entries()) {
    if (inBucket > 0 && rank <= inBucket) {
      const low = i === 0 ? 0 : 2 ** (i - 1);
      return low + ((2 ** i - low) * rank) / inBucket;
    }
    rank -= inBucket;
  }
  return null;
}

// `status` is null after a failed poll, which leaves a gap in the plots.
function addSample(status) {
  const time = performance.now() / 1000;
  const sample = { time, rate: {}, p99: {}, cluster: {} };
  for (const { id, commands_per_s: rate } of status?.members ?? []) {
    sample.cluster[`node ${id}`] = rate;
    sample.cluster.total = (sample.cluster.total ?? 0) + (rate ?? 0);
  }
  if (status && previous?.id === status.id) {
    for (const [kind, buckets] of Object.entries(status.histograms)) {
      const added = buckets.map((count, i) => count - previous.histograms[kind][i]);
      if (added.some((count) => count < 0)) continue; // the node has restarted
      const count = added.reduce((a, b) => a + b);
      sample.rate[kind] = count / (time - previous.time);
      sample.p99[kind] = percentileUs(added, count, 0.99);
    }
  }
  if (status?.leader) {
    if (leaderTerm !== null && leaderTerm !== status.term) sample.elected = status.leader;
    leaderTerm = status.term;
  }
  previous = status && { ...status, time };
  samples = [...samples.filter((old) => time - old.time < WINDOWS_S.at(-1)), sample];
}

const rounded = (value) => Number(value.toPrecision(3));

function formatRate(rate) {
  if (rate >= 1e6) return `${rounded(rate / 1e6)}M/s`;
  return rate >= 1e3 ? `${rounded(rate / 1e3)}k/s` : `${rounded(rate)}/s`;
}

function formatTime(us) {
  if (us >= 1e6) return `${rounded(us / 1e6)} s`;
  return us >= 1e3 ? `${rounded(us / 1e3)} ms` : `${rounded(us)} µs`;
}

// A scale has its ticks, and maps a value to a height between 0 and 1.
function linearScale(values) {
  const least = Math.max(4, ...values) / 4;
  const power = 10 ** Math.floor(Math.log10(least));
  const step = power * [1, 1.5, 2, 3, 5, 10].find((factor) => factor * power >= least);
  return { ticks: [0, 1, 2, 3, 4].map((i) => i * step), height: (value) => value / (4 * step) };
}

function logScale(values) {
  const low = Math.floor(Math.log10(Math.min(100, ...values)));
  const high = Math.ceil(Math.log10(Math.max(10000, ...values)));
  return {
    ticks: Array.from({ length: high - low + 1 }, (_, i) => 10 ** (low + i)),
    height: (value) => (Math.log10(value) - low) / (high - low),
  };
}

// The unbroken runs of [time, value] of one series.
function runsOf(field, kind) {
  const runs = [[]];
  for (const sample of samples) {
    const value = sample[field][kind];
    if (Number.isFinite(value)) runs.at(-1).push([sample.time, value]);
    else runs.push([]);
  }
  return runs.filter((run) => run.length > 0);
}

function drawPlot(id, field, kinds, makeScale, format) {
  const plot = byId(id).querySelector("svg");
  const [left, right, top, bottom] = [54, plot.clientWidth - 14, 20, plot.clientHeight - 20];
  const latest = samples.at(-1);
  const span = WINDOWS_S.find((seconds) => seconds >= latest.time - samples[0].time);
  const values = samples.flatMap((sample) => kinds.map((kind) => sample[field][kind]));
  const scale = makeScale(values.filter(Number.isFinite));
  const x = (time) => right - ((right - left) * (latest.time - time)) / span;
  const y = (value) => bottom - (bottom - top) * scale.height(value);
  const label = (atX, atY, anchor, text) =>
    plot.append(svg("text", { x: atX, y: atY, "text-anchor": anchor }, text));

  plot.replaceChildren();
  for (const tick of scale.ticks) {
    plot.append(svg("line", { x1: left, x2: right, y1: y(tick), y2: y(tick) }));
    label(left - 8, y(tick) + 4, "end", format(tick));
  }
  for (let age = 0; age <= span; age += span / 4) {
    label(x(latest.time - age), bottom + 17, "middle", age === 0 ? "now" : `−${age} s`);
  }
  const elections = samples.filter((sample) => sample.elected);
  for (const sample of elections) {
    const at = x(sample.time);
    plot.append(svg("line", { class: "election", x1: at, x2: at, y1: 4, y2: bottom }));
    if (sample === elections.at(-1)) label(at - 5, 13, "end", `node ${sample.elected} elected`);
  }
  // The style sheet has no colors for members.
  const tinted = (element, kind) =>
    kind.startsWith("node ") ? colored(element, kinds.indexOf(kind) - 1) : element;
  for (const kind of kinds) {
    for (const run of runsOf(field, kind)) {
      const points = run.map(([time, value]) => [x(time), y(value)]);
      const area = [[points[0][0], bottom], ...points, [points.at(-1)[0], bottom]];
      if (field === "rate" || kind === "total") plot.append(svg("polygon", { class: kind, points: area.join(" ") }));
      // Repeating the first point makes a run of one sample visible.
      const line = svg("polyline", { class: kind, points: [points[0], ...points].join(" ") });
      plot.append(tinted(line, kind));
    }
  }
  const legend = kinds.map((kind) => {
    const value = latest[field][kind];
    const isPartial = kind === "total" && Object.values(latest[field]).includes(undefined);
    const figure = Number.isFinite(value) ? format(value) : "–";
    return tinted(html("span", kind, `${kind}: ${isPartial ? "at least " : ""}${figure}`), kind);
  });
  byId(id).querySelector(".legend").replaceChildren(...legend);
}

function showVerdict(tone, text) {
  if (byId("verdict").textContent === text) return; // screen readers announce every change
  Object.assign(byId("verdict"), { className: tone, textContent: text });
  document.title = `${text} · metaStore ${location.host}`;
}

function showStatus(status) {
  byId("headline").textContent = status.headline;
  clockOffsetMs = status.now_ms - Date.now();
  for (const table of status.tables) {
    if (table.id === "members") table.rows.forEach((row, i) => (row[0].url = status.members[i].url));
    if (table.id === "shards") byId("cluster-plot").firstElementChild.textContent = "This shard's throughput";
    if (table.id === "memory") showMemory(table, status.memory);
    else showTable(table);
  }
  if (status.leader === 0) showVerdict("bad", "No leader");
  else if (status.alarms === 0) showVerdict("good", "Healthy");
  else showVerdict("bad", status.alarms === 1 ? "1 alarm" : `${status.alarms} alarms`);
}

async function fetchJson(path, timeoutMs) {
  // A relative URL would inherit credentials from the address bar, which fetch refuses.
  const url = new URL(path, location.origin + location.pathname);
  const response = await fetch(url, { signal: AbortSignal.timeout(timeoutMs) });
  if (response.ok) return response.json();
  const isJson = response.headers.get("Content-Type")?.startsWith("application/json");
  const cause = isJson ? (await response.json()).message : (await response.text()).trim();
  throw new Error(`HTTP ${response.status}: ${cause}`);
}

// The start of a key or value. Binary data and invisible characters appear as escapes.
function preview(text, base64, maxChars = MAX_PREVIEW_CHARS) {
  const whole = text ?? atob(base64);
  const unprintable = text === undefined ? /[^ -~]/g : /[\p{C}\p{Zl}\p{Zp}]/gu;
  const start = whole.slice(0, maxChars).replace(unprintable, (character) => {
    const hex = character.codePointAt(0).toString(16).padStart(2, "0");
    return text === undefined || character < "\x80" ? `\\x${hex}` : `\\u{${hex}}`;
  });
  return whole.length > maxChars ? `${start}…` : start;
}

function formatTtl(expiresAtMs) {
  if (expiresAtMs === undefined) return "none";
  const seconds = Math.max(0, (expiresAtMs - Date.now() - clockOffsetMs) / 1000);
  const units = [[86400, "days"], [3600, "h"], [60, "min"]];
  const [length, unit] = units.find(([each]) => seconds >= 2 * each) ?? [1, "s"];
  return `${Math.round(seconds / length)} ${unit}`;
}

const counted = (count, plural) =>
  `${count.toLocaleString("en")} ${count === 1 ? plural.replace(/ies$/, "y").replace(/s$/, "") : plural}`;

// Each element has a box of its own, so no text in it can pass for a separator.
function valueCell({ elements, has_more: hasMore }) {
  if (hasMore && elements.length === 0) return { text: "too large to preview", tone: "empty" };
  const maxChars = elements.length > 1 ? MAX_ELEMENT_CHARS : MAX_PREVIEW_CHARS;
  const boxes = elements.map(({ name, name_base64: name64, value, value_base64: value64 }) => {
    const isNamed = (name ?? name64) !== undefined;
    const label = isNamed ? [html("b", "", preview(name, name64, maxChars) || '""'), " "] : [];
    return html("span", "element", ...label, preview(value, value64, maxChars));
  });
  return { text: html("span", "", ...boxes, hasMore ? "…" : ""), tone: "code" };
}

function keyRow(entry) {
  const name = preview(entry.key, entry.key_base64 ?? entry.key_start_base64);
  return [
    { text: entry.key_length ? `${name} (${entry.key_length} bytes)` : name, tone: "code" },
    { text: entry.type, tone: "plain" },
    { text: formatTtl(entry.expires_at_ms) },
    { text: entry.preview ? counted(entry.preview.size, entry.preview.unit) : "" },
    entry.preview ? valueCell(entry.preview) : { text: "no permission", tone: "empty" },
  ];
}

function showKeys({ rows, cursor }, note, failed = false) {
  rows.sort(([a], [b]) => (a.text > b.text) - (a.text < b.text));
  byId("key-list").replaceChildren(rows.length > 0 ? tableOf(["Key", "Type", "TTL", "Size", "Value"], rows) : "");
  Object.assign(byId("key-note"), { className: failed ? "failed" : "empty", textContent: note });
  Object.assign(byId("more"), { hidden: !cursor, textContent: rows.length < KEYS_PER_PAGE ? "More" : "Next page" });
}

// Continues a search. A newer search replaces `listing`, and this one then shows nothing more.
async function listKeys(search) {
  const { prefix, rows } = search;
  if (rows.length >= KEYS_PER_PAGE) search.before += rows.splice(0).length;
  if (rows.length === 0) byId("key-list").scrollTop = 0;
  Object.assign(byId("key-note"), { className: "empty", textContent: "Listing…" });
  byId("more").hidden = true;
  try {
    for (let i = 0; i < MAX_REQUESTS_PER_STEP && rows.length < KEYS_PER_PAGE; i++) {
      const query = new URLSearchParams({ prefix, limit: KEYS_PER_PAGE - rows.length, preview: true });
      if (search.cursor) query.set("cursor", search.cursor);
      const page = await fetchJson(`keys?${query}`, LIST_TIMEOUT_MS);
      if (listing !== search) return;
      rows.push(...page.keys.map(keyRow));
      search.cursor = page.cursor;
      if (!page.cursor) break;
    }
    const count = counted(rows.length, "keys") + (search.before > 0 ? ` after the first ${search.before}` : "");
    const rest = ", which need not be the next by name. Type a longer prefix to narrow the search.";
    showKeys(search, count + (search.cursor ? rest : "."));
  } catch (error) {
    if (listing === search) showKeys(search, `Cannot list keys (${error.message}).`, true);
  }
}

function searchKeys(event) {
  event?.preventDefault();
  clearTimeout(typingTimer);
  listing = { prefix: byId("prefix").value, rows: [], before: 0 };
  listKeys(listing);
}

async function poll() {
  const status = await fetchJson("status.json", TIMEOUT_MS).catch((error) => {
    showVerdict("bad", "Unreachable");
    byId("error").textContent =
      `Cannot get this node's status (${error.message}). The figures below are out of date. ` +
      "This page keeps retrying; every other member serves it too.";
    return null;
  });
  setTimeout(poll, POLL_MS);
  byId("error").hidden = status !== null;
  document.querySelector("main").classList.toggle("stale", status === null);
  if (status) showStatus(status);
  addSample(status);
  const members = new Set(["total", ...samples.flatMap((sample) => Object.keys(sample.cluster))]);
  drawPlot("cluster-plot", "cluster", [...members], linearScale, formatRate);
  drawPlot("throughput-plot", "rate", ["read", "write"], linearScale, formatRate);
  drawPlot("latency-plot", "p99", ["read", "write", "fsync"], logScale, formatTime);
}

byId("keys").addEventListener("submit", searchKeys);
byId("prefix").addEventListener("input", () => {
  clearTimeout(typingTimer);
  typingTimer = setTimeout(searchKeys, TYPING_PAUSE_MS);
});
byId("more").addEventListener("click", () => listKeys(listing));
poll();
