// Reads JSON from the node, with the viewer's credentials.

const TIMEOUT_MS = 30000;
const DATE_PRECISION_MS = 2000;
let clockOffsetMs = 0;

// The time on the node's clock.
export const nodeNowMs = () => Date.now() + clockOffsetMs;

// An error has the response's `status`, if there was a response.
export async function fetchJson(path, timeoutMs = TIMEOUT_MS) {
  // A relative URL would inherit credentials from the address bar, which fetch refuses.
  const url = new URL(path, location.origin + location.pathname);
  const headers = { "MetaStore-No-Challenge": "1" };
  const response = await fetch(url, { headers, signal: AbortSignal.timeout(timeoutMs) });
  const offsetMs = Date.parse(response.headers.get("Date")) - Date.now();
  clockOffsetMs = Math.abs(offsetMs) > DATE_PRECISION_MS ? offsetMs : 0;
  if (response.ok) return response.json();
  if (response.status === 401) dispatchEvent(new Event("logged-out"));
  const isJson = response.headers.get("Content-Type")?.startsWith("application/json");
  const cause = isJson ? (await response.json()).message : (await response.text()).trim();
  throw Object.assign(new Error(cause), { status: response.status });
}

// Follows the cursors of a listing until it has `wanted` keys or has made `maxRequests`.
export async function listKeys(query, cursor, wanted, maxRequests, signal) {
  const found = { keys: [], cursor };
  for (let i = 0; i < maxRequests && found.cursor && found.keys.length < wanted; i++) {
    signal?.throwIfAborted();
    const limit = Math.min(10000, wanted - found.keys.length);
    const page = await fetchJson(`keys?${query}&limit=${limit}&cursor=${found.cursor}`);
    Object.assign(found, page, { keys: found.keys.concat(page.keys), cursor: page.cursor });
  }
  return found;
}
