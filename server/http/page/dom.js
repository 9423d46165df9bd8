// Builds and updates the document. Strings always become text nodes, so users' text is never parsed as HTML.

/** @typedef {Node | string | null | undefined | false} Child */
/** @typedef {Child | (Child | Child[])[]} Content */
/** @typedef {Record<string, string | number | undefined>} Attributes */

const SVG_TAGS = new Set(["svg", "path", "rect", "title"]);

/**
 * Creates an HTML or SVG element. Undefined attributes and empty children are left out.
 * @param {string} tag
 * @param {Attributes} [attributes]
 * @param {...Content} children
 * @returns {Element}
 */
export function h(tag, attributes = {}, ...children) {
  const element = SVG_TAGS.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined) element.setAttribute(name, String(value));
  }
  for (const child of children.flat(2)) {
    if (child) element.append(child);
  }
  return element;
}

/**
 * Gives `parent` this content, but keeps the nodes that it already has. A refresh therefore preserves the keyboard
 * focus, selected text, and what the user is typing. A node is reused only for content with the same key (keyOf).
 * @param {Element} parent
 * @param {Content} content
 */
export function update(parent, content) {
  updateChildren(parent, h("div", {}, content));
}

/**
 * Identifies a node among its siblings. Nodes with equal keys are matched in order. By default a link is identified by
 * its target, so that the focused link never comes to lead somewhere else.
 * @param {Node} node
 */
function keyOf(node) {
  const key = node instanceof Element && (node.getAttribute("data-key") ?? node.getAttribute("href"));
  return `${node.nodeName} ${key || ""}`;
}

/** @param {Node} parent @param {Node} model */
function updateChildren(parent, model) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const node of parent.childNodes) {
    const key = keyOf(node);
    if (!unused.has(key)) unused.set(key, []);
    unused.get(key)?.push(node);
  }
  const wanted = [...model.childNodes].map((node) => {
    const present = unused.get(keyOf(node))?.shift();
    if (present instanceof Element && node instanceof Element) updateElement(present, node);
    else if (present && present.nodeValue !== node.nodeValue) present.nodeValue = node.nodeValue;
    return present ?? node;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  // A node that is moved loses the focus, so the others move around the one that has it.
  let next = parent.firstChild;
  for (const node of wanted) {
    if (node === next || node.contains(document.activeElement)) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

/** @param {Element} element @param {Element} model */
function updateElement(element, model) {
  for (const name of element.getAttributeNames()) {
    if (!model.hasAttribute(name)) element.removeAttribute(name);
  }
  for (const {name, value} of model.attributes) {
    if (element.getAttribute(name) !== value) element.setAttribute(name, value);
  }
  updateChildren(element, model);
}

/** @param {string} id */
export function byId(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`page.html has no #${id}`);
  return element;
}
