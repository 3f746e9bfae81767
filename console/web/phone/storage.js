// What the phone keeps across a reload. A private window allows a frame no storage, and a widget must work there too.

/**
 * @param {"sessionStorage" | "localStorage"} name
 * @returns {Pick<Storage, "getItem" | "setItem">}
 */
function storage(name) {
  try {
    return globalThis[name];
  } catch {
    const items = new Map();
    return { getItem: (key) => items.get(key) ?? null, setItem: (key, text) => void items.set(key, text) };
  }
}

export const [ofTab, ofBrowser] = [storage("sessionStorage"), storage("localStorage")];
