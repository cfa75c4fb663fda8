// Polls status.json, and shows the node's verdict or why there is none.
import { fetchJson } from "./api.js";
import { byId, link, patch } from "./dom.js";
import { search, showPlace } from "./key_browser.js";
import { showPlots } from "./plots.js";
import { showTables } from "./tables.js";

const POLL_MS = 1000;
const TIMEOUT_MS = 4000;

let isLoggedOut = false;

function showVerdict(tone, text, ...explanation) {
  // Screen readers announce every change, and patch makes none that is not needed.
  patch(byId("error"), ...explanation);
  patch(byId("verdict"), text);
  byId("error").hidden = explanation.length === 0;
  byId("verdict").className = tone;
  document.title = `${text} · metaStore ${location.host}`;
}

function showFailure(error) {
  if (error.status === 403) {
    showVerdict("plain", "Keys only", `The node's status is not shown, because ${error.message}. Reload the page once that is permitted.`);
    document.body.classList.add("keys-only");
    if (!location.hash) search();
  } else {
    showVerdict("bad", error.status ? "Unavailable" : "Unreachable",
      `Cannot get this node's status (${error.message}). The figures below are out of date. ` +
      "This page keeps retrying; every other member serves it too.");
  }
}

async function poll() {
  const [status, error] = await fetchJson("status.json", TIMEOUT_MS).then((json) => [json], (cause) => [null, cause]);
  if (isLoggedOut) return;
  if (error?.status !== 403) setTimeout(poll, POLL_MS);
  document.body.classList.toggle("stale", !status && error.status !== 403);
  if (error) showFailure(error);
  if (status) {
    patch(byId("headline"), status.headline);
    showVerdict(status.alarms === 0 ? "good" : "bad", status.verdict);
    showTables(status);
  }
  showPlots(status);
}

// The keyboard must reach whatever scrolls.
function markScrollers() {
  for (const box of document.querySelectorAll("section, #key-content")) {
    box.tabIndex = box.scrollWidth > box.clientWidth || box.scrollHeight > box.clientHeight ? 0 : -1;
  }
}

addEventListener("logged-out", () => {
  isLoggedOut = true;
  document.body.classList.add("stale");
  // The query makes the browser load the page again, and ask for the password. The place stays.
  const again = link(`${location.origin}${location.pathname}?login=${Date.now()}${location.hash}`, "Log in");
  showVerdict("bad", "Logged out", "The node does not accept your login. Its password may have changed. ", again);
});
setInterval(markScrollers, POLL_MS / 2);
showPlace();
if (location.hash) setTimeout(() => byId("keys").scrollIntoView(), POLL_MS / 2);
poll();
