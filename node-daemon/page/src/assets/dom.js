// Describes elements as plain objects, and patches the document to match. Elements that stay keep their focus, scroll
// position and selection. Strings only ever become text nodes or attribute values.

/**
 * `key` identifies an element among its siblings, `onNAME` is an event handler, and `style` has CSS properties.
 * @typedef {Record<string, string | number | boolean | null | undefined | object>} Attributes
 * @typedef {{selector: string, attributes: Attributes, children: (View | string)[]}} View
 * @typedef {View | string | number | boolean | null | undefined | Children} Child
 * @typedef {{[index: number]: Child, length: number}} Children
 */

/** @type {WeakMap<Node, View>} */
const drawn = new WeakMap();

/**
 * @param {string} selector a tag with optional classes, such as `p.note`
 * @param {Attributes} attributes
 * @param {...Child} children booleans and missing values are skipped
 * @returns {View}
 */
export function h(selector, attributes = {}, ...children) {
  return { selector, attributes, children: flatten(children, []) };
}

/** @param {Child} child @param {(View | string)[]} out */
function flatten(child, out) {
  if (Array.isArray(child)) for (const part of child) flatten(part, out);
  else if (typeof child === "number") out.push(String(child));
  else if (child && child !== true) out.push(/** @type {View | string} */ (child));
  return out;
}

/** @param {Element} parent @param {Child} content */
export function render(parent, content) {
  const focused = document.activeElement;
  patchChildren(parent, flatten(content, []));
  // Moving an element takes the focus from it.
  if (focused instanceof HTMLElement && focused.isConnected && document.activeElement === document.body) {
    focused.focus({ preventScroll: true });
  }
}

/** @param {View | string} view */
const identity = (view) => (typeof view === "string" ? "" : `${view.selector} ${view.attributes.key ?? ""}`);

/** @param {Element} parent @param {(View | string)[]} views */
function patchChildren(parent, views) {
  if (!parent.firstChild) {
    for (const view of views) patch(parent.appendChild(create(view)), view);
    return;
  }
  /** @type {Map<string | undefined, ChildNode[]>} */
  const spare = new Map();
  for (let node = parent.lastChild; node; node = node.previousSibling) {
    const view = node instanceof Text ? "" : drawn.get(node);
    const name = view === undefined ? view : identity(view);
    if (!spare.get(name)?.push(node)) spare.set(name, [node]);
  }
  const nodes = views.map((view) => spare.get(identity(view))?.pop() ?? create(view));
  for (const left of spare.values()) for (const node of left) node.remove();
  /** @type {ChildNode | null} */
  let next = parent.firstChild;
  nodes.forEach((node, index) => {
    patch(node, views[index]);
    if (node === next) next = node.nextSibling;
    else parent.insertBefore(node, next);
  });
}

/** @param {View | string} view @returns {ChildNode} */
function create(view) {
  if (typeof view === "string") return new Text(view);
  const [tag, ...classes] = view.selector.split(".");
  const element = document.createElement(tag);
  if (classes.length) element.setAttribute("class", classes.join(" "));
  return element;
}

/** @param {ChildNode} node @param {View | string} view */
function patch(node, view) {
  if (typeof view === "string") {
    if (node.nodeValue !== view) node.nodeValue = view;
    return;
  }
  const element = /** @type {HTMLElement} */ (node);
  const previous = drawn.get(element);
  if (previous === view) return;
  const old = previous?.attributes ?? {};
  drawn.set(element, view);
  // The value of a list can only be one of its options.
  patchChildren(element, view.children);
  for (const name in old) if (!(name in view.attributes)) set(element, name, undefined);
  for (const name in view.attributes) {
    if (view.attributes[name] !== old[name]) set(element, name, view.attributes[name]);
  }
}

/** @param {Event} event */
function dispatch(event) {
  const handler = drawn.get(/** @type {Node} */ (event.currentTarget))?.attributes[`on${event.type}`];
  if (typeof handler === "function") handler(event);
}

/** @param {HTMLElement} element @param {string} name @param {Attributes[string]} value */
function set(element, name, value) {
  if (name === "key") return;
  if (name.startsWith("on")) element.addEventListener(name.slice(2), dispatch);
  else if (name === "style") {
    // The content security policy forbids style attributes, but not the object model.
    for (const [property, text] of Object.entries(value ?? {})) element.style.setProperty(property, text);
  } else if ((name === "value" || name === "checked") && Reflect.get(element, name) !== undefined) {
    if (element.localName === "option" || Reflect.get(element, name) !== value) Reflect.set(element, name, value);
  } else if (value === undefined || value === null || (value === false && !name.startsWith("aria-"))) {
    element.removeAttribute(name);
  } else element.setAttribute(name, value === true && !name.startsWith("aria-") ? "" : String(value));
}

/**
 * The form control at which an event was fired.
 * @param {Event} event
 */
export const control = (event) => /** @type {HTMLInputElement} */ (event.currentTarget);
