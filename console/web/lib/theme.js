// Light or dark colours, as this browser's user has chosen.

const KEY = "tandem.theme";

export const theme = () => localStorage.getItem(KEY) ?? "";

export function applyTheme() {
  document.documentElement.style.colorScheme = theme();
}

/** @param {string} chosen Empty for that of the computer. */
export function chooseTheme(chosen) {
  localStorage.setItem(KEY, chosen);
  applyTheme();
}
