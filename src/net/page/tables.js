// Shows the tables of status.json.
import { byId, colored, html, link, patch, tableOf } from "./dom.js";
import { number } from "./format.js";
import { measure } from "./space.js";

const HIDDEN_WHEN_EMPTY = ["alarms", "moves", "snapshots", "import"];
const MAX_USERS = 10;

let lastCommands = { time: 0, byUser: new Map() };

const numberIn = (cell) => Number(cell.text.replaceAll(",", ""));

// A member chooses its own host, so only an HTTP origin is taken from its URL.
function linkMembers({ rows }, members) {
  for (const [i, { url }] of members.entries()) {
    if (/^https?:\/\//.test(url) && URL.canParse(url)) rows[i][0].text = link(`${new URL(url).origin}/-/status`, rows[i][0].text);
  }
}

// The node sends totals since its start. Users who are busy now come first.
function rankUsers(table) {
  const [time, column] = [performance.now() / 1000, table.columns.indexOf("Commands")];
  const byUser = new Map(table.rows.map((row) => [row[0].text, numberIn(row[column])]));
  for (const row of table.rows) {
    const added = byUser.get(row[0].text) - lastCommands.byUser.get(row[0].text);
    const rate = added > 0 ? Math.round(added / (time - lastCommands.time)) : 0;
    row.splice(1, 0, { text: number(rate), rate });
  }
  lastCommands = { time, byUser };
  table.columns.splice(1, 0, "Commands/s");
  table.rows = table.rows.sort((a, b) => b[1].rate - a[1].rate).slice(0, MAX_USERS);
}

function offerPrefixes({ columns, rows }) {
  columns.push("Details");
  for (const row of rows) {
    const button = Object.assign(html("button", "", "By prefix"), { ariaLabel: `By prefix in database ${row[0].text}` });
    Object.assign(button.dataset, { db: row[0].text, keys: numberIn(row[1]) });
    row.push({ text: button });
  }
}

function showTable({ id, title, columns, rows }) {
  const [section, selection] = [byId(id), getSelection()];
  // An upgraded node may send tables that this page does not have.
  if (!section) return;
  // New rows would move the command that the user is copying.
  if (id === "slow" && !selection.isCollapsed && section.contains(selection.anchorNode)) return;
  section.hidden = rows.length === 0 && HIDDEN_WHEN_EMPTY.includes(id);
  patch(section, html("h2", "", title), rows.length === 0 ? html("p", "empty", "None") : tableOf(columns, rows));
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
  patch(byId("memory"), html("h2", "", table.title), resident, stack, legend);
}

export function showTables(status) {
  for (const table of status.tables) {
    if (table.id === "members") linkMembers(table, status.members);
    if (table.id === "users") rankUsers(table);
    if (table.id === "databases") offerPrefixes(table);
    if (table.id === "shards") byId("cluster-plot").firstElementChild.textContent = "This shard's throughput";
    if (table.id === "memory") showMemory(table, status.memory);
    else showTable(table);
  }
}

byId("databases").addEventListener("click", ({ target: { dataset } }) => dataset.db && measure(dataset.db, dataset.keys));
