// Builds and updates elements. Text from the server enters the page only as text nodes.

export const byId = (id) => document.getElementById(id);

export function html(tag, className, ...children) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...children);
  return element;
}

export function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

// Twelve hues, with neighboring indexes far apart.
export function colored(element, index) {
  element.style.color = `oklch(var(--shade) 0.15 ${260 + 150 * index})`;
  return element;
}

export const link = (href, ...children) => Object.assign(html("a", "", ...children), { href });

function tableCell({ text, tone, fraction }) {
  const cell = html("td", "", html("span", tone, text));
  if (fraction !== undefined) {
    const fill = html("div");
    fill.style.width = `${100 * fraction}%`;
    cell.append(html("div", "bar", fill));
  }
  return cell;
}

export function tableOf(columns, rows) {
  const body = html("tbody");
  if (columns.length > 0) body.append(html("tr", "", ...columns.map((name) => html("th", "", name))));
  body.append(...rows.map((row) => html("tr", "", ...row.map(tableCell))));
  return html("table", "", body);
}

function patchNode(old, wanted) {
  if (old.isEqualNode(wanted)) return;
  if (old.nodeName !== wanted.nodeName || old instanceof Text) return old.replaceWith(wanted);
  for (const name of old.getAttributeNames()) if (!wanted.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of wanted.attributes) {
    // The content security policy forbids setting a style as an attribute.
    if (name === "style") old.style.cssText = value;
    else old.setAttribute(name, value);
  }
  patchChildren(old, [...wanted.childNodes]);
}

function patchChildren(parent, wanted) {
  const old = [...parent.childNodes];
  wanted.forEach((node, i) => (old[i] ? patchNode(old[i], node) : parent.append(node)));
  old.slice(wanted.length).forEach((node) => node.remove());
}

// Like replaceChildren, but changes only what differs, so the focus and the selection stay.
export function patch(parent, ...children) {
  const { href } = document.activeElement;
  patchChildren(parent, [...html("div", "", ...children).childNodes]);
  if (!href || document.activeElement.href === href) return;
  // The focused link has moved to another row.
  [...parent.querySelectorAll("a")].find((each) => each.href === href)?.focus({ preventScroll: true });
}
