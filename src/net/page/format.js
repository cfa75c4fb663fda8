// Turns stored bytes and figures into text.
import { nodeNowMs } from "./api.js";

const TYPE_NAMES = { zset: "sorted set", "ReJSON-RL": "JSON", "MBbloom--": "Bloom filter" };
// A joiner within an emoji is visible by its effect.
const INVISIBLE = /(?!\u200d\p{Extended_Pictographic})[\p{C}\p{Zl}\p{Zp}]/gu;
const characters = new Intl.Segmenter();

export const typeName = (type) => TYPE_NAMES[type] ?? type;
export const number = (count) => count.toLocaleString("en");
export const counted = (count, plural) =>
  `${number(count)} ${count === 1 ? plural.replace(/ies$/, "y").replace(/s$/, "") : plural}`;

export function size(bytes) {
  const power = Math.floor(Math.log2(Math.max(1, bytes)) / 10);
  return power === 0 ? `${Math.round(bytes)} B` : `${(bytes / 1024 ** power).toFixed(1)} ${" KMGTPE"[power]}iB`;
}

export function period(seconds) {
  const units = [[86400, "days"], [3600, "h"], [60, "min"]];
  const [length, unit] = units.find(([each]) => seconds >= 2 * each) ?? [1, "s"];
  return `${Math.round(seconds / length)} ${unit}`;
}

export function ttl(expiresAtMs) {
  if (expiresAtMs === undefined) return "none";
  return expiresAtMs > nodeNowMs() ? period((expiresAtMs - nodeNowMs()) / 1000) : "expired";
}

// The member `name` of an object from the server, or undefined. Binary data and invisible characters
// appear as escapes. Without `maxCharacters`, the text keeps its lines.
export function shown(object, name, maxCharacters) {
  const base64 = object[`${name}_base64`] ?? object[`${name}_start_base64`];
  const whole = object[name] ?? (base64 && atob(base64));
  if (whole === undefined) return undefined;
  let [end, count] = [whole.length, 0];
  for (const { index } of whole.length > maxCharacters ? characters.segment(whole) : []) {
    if (count++ < maxCharacters) continue;
    end = index;
    break;
  }
  const text = whole.slice(0, end).replace(base64 ? /[^ -~]/g : INVISIBLE, (character) => {
    if (!maxCharacters && !base64 && "\n\t".includes(character)) return character;
    const hex = character.codePointAt(0).toString(16).padStart(2, "0");
    return base64 || character < "\x80" ? `\\x${hex}` : `\\u{${hex}}`;
  });
  const length = object[`${name}_length`];
  return text + (length ? `… (${size(length)})` : end < whole.length ? "…" : "");
}

// Indents compact JSON. Parsing it would round long numbers and reorder members.
export function indented(json) {
  let depth = 0;
  const newLine = (change) => "\n" + "  ".repeat((depth = Math.max(0, depth + change)));
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]/g, (token) => {
    if (token === "{" || token === "[") return token + newLine(1);
    if (token === "}" || token === "]") return newLine(-1) + token;
    return token === "," ? token + newLine(0) : token === ":" ? ": " : token;
  });
}
