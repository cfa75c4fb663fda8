// The place in the key browser, which is kept in the fragment of the address:
//
//   #db=3&prefix=app%3A&pages=CURSOR,CURSOR&key=app%3Auser&part=PART&from=PLACE,PLACE
//
// `pages` and `from` list the pages that led here, so Previous also works after a reload. Values stay
// percent-encoded, because a key may hold any bytes.

export const place = () =>
  Object.fromEntries(location.hash.slice(1).replaceAll("+", "%2B").split("&").filter(Boolean).map((pair) => pair.split(/=(.*)/, 2)));

// The address of the present place with these changes. An undefined value removes its name.
export function addressOf(changes) {
  const pairs = Object.entries({ ...place(), ...changes }).filter(([, value]) => value !== undefined);
  return "#" + pairs.map((pair) => pair.join("=")).join("&");
}

// The trail of pages under `name`, and the addresses of its neighbors.
export const trailOf = (name) => place()[name]?.split(",") ?? [];
export function neighbors(name, next) {
  const trail = trailOf(name);
  const to = (pages) => addressOf({ [name]: pages.join(",") || undefined });
  return { previous: trail.length > 0 && to(trail.slice(0, -1)), next: next && to([...trail, next]) };
}

export const encodeKey = ({ key, key_base64: base64 }) =>
  base64 ? atob(base64).replace(/[^]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`)
         : encodeURIComponent(key);

export function decodeKey(encoded) {
  try {
    return { key: decodeURIComponent(encoded) };
  } catch {
    return { key_base64: btoa(encoded.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)))) };
  }
}

// A node of an earlier version knows only database 0, and refuses the parameter.
export const inDatabase = (query, db = place().db) => (db && db !== "0" ? `${query}&db=${db}` : query);
