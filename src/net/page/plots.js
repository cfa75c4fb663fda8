// Plots the differences between the histograms of successive polls.
import { byId, colored, html, svg } from "./dom.js";

// The plots use the shortest of these windows that holds all samples.
const WINDOWS_S = [60, 120, 300];

let samples = [];
let previous = null;
let leaderTerm = null;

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

export function showPlots(status) {
  addSample(status);
  const members = new Set(["total", ...samples.flatMap((sample) => Object.keys(sample.cluster))]);
  drawPlot("cluster-plot", "cluster", [...members], linearScale, formatRate);
  drawPlot("throughput-plot", "rate", ["read", "write"], linearScale, formatRate);
  drawPlot("latency-plot", "p99", ["read", "write", "fsync"], logScale, formatTime);
}
