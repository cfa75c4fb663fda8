// Polls status.json, shows its tables, and plots the differences between successive histograms.
// Text from the server enters the page only as text nodes.

const POLL_MS = 1000;
const TIMEOUT_MS = 4000;
// The plots use the shortest of these windows that holds all samples.
const WINDOWS_S = [60, 120, 300];
const HIDDEN_WHEN_EMPTY = ["alarms", "moves", "snapshots", "import"];

const byId = (id) => document.getElementById(id);
const rendered = new Map(); // the JSON of each table on the page
let samples = [];
let previous = null;
let leaderTerm = null;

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

function tableCell({ text, tone, fraction }) {
  const cell = html("td", "", html("span", tone, text));
  if (fraction !== undefined) {
    const fill = html("div");
    fill.style.width = `${100 * fraction}%`;
    cell.append(html("div", "bar", fill));
  }
  return cell;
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
  const body = html("tbody");
  if (table.columns.length > 0) {
    body.append(html("tr", "", ...table.columns.map((name) => html("th", "", name))));
  }
  body.append(...table.rows.map((row) => html("tr", "", ...row.map(tableCell))));
  const empty = table.rows.length === 0;
  section.hidden = empty && HIDDEN_WHEN_EMPTY.includes(table.id);
  section.replaceChildren(
    html("h2", "", table.title),
    empty ? html("p", "empty", "None") : html("table", "", body),
  );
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
  const sample = { time, rate: {}, p99: {} };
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
  for (const kind of kinds) {
    for (const run of runsOf(field, kind)) {
      const points = run.map(([time, value]) => [x(time), y(value)]);
      const area = [[points[0][0], bottom], ...points, [points.at(-1)[0], bottom]];
      if (field === "rate") plot.append(svg("polygon", { class: kind, points: area.join(" ") }));
      // Repeating the first point makes a run of one sample visible.
      plot.append(svg("polyline", { class: kind, points: [points[0], ...points].join(" ") }));
    }
  }
  const legend = kinds.map((kind) => {
    const value = latest[field][kind];
    return html("span", kind, `${kind} ${Number.isFinite(value) ? format(value) : "–"}`);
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
  status.tables.forEach(showTable);
  if (status.leader === 0) showVerdict("bad", "No leader");
  else if (status.alarms === 0) showVerdict("good", "Healthy");
  else showVerdict("bad", status.alarms === 1 ? "1 alarm" : `${status.alarms} alarms`);
}

async function fetchStatus() {
  // A relative URL would inherit credentials from the address bar, which fetch refuses.
  const url = `${location.origin}${location.pathname}.json`;
  const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Error(`HTTP ${response.status}: ${(await response.text()).trim()}`);
  return response.json();
}

async function poll() {
  const status = await fetchStatus().catch((error) => {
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
  drawPlot("throughput-plot", "rate", ["read", "write"], linearScale, formatRate);
  drawPlot("latency-plot", "p99", ["read", "write", "fsync"], logScale, formatTime);
}

poll();
