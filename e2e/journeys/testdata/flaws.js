// Returns what is wrong with the looks of a page.
(() => {
  const channels = colour => colour.match(/[\d.]+/g).map(Number);
  const linear = c => (c /= 255) <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4; // as WCAG 2 defines it
  const luminance = ([r, g, b]) => 0.2126 * linear(r) + 0.7152 * linear(g) + 0.0722 * linear(b) + 0.05;
  const background = e => {
    const own = channels(getComputedStyle(e).backgroundColor);
    return own[3] === 0 ? background(e.parentElement) : own;
  };
  const flaws = [];
  for (const e of document.body.querySelectorAll("*")) {
    const text = e.placeholder || [...e.childNodes].find(n => n.nodeType === Node.TEXT_NODE && n.data.trim())?.data;
    if (!text) continue;
    const ratio = luminance(channels(getComputedStyle(e, e.placeholder ? "::placeholder" : null).color)) / luminance(background(e));
    const contrast = Math.max(ratio, 1 / ratio);
    if (!(contrast >= 4.5)) flaws.push(`"${text}" has a contrast of ${contrast.toFixed(2)}`);
  }
  const elements = document.querySelectorAll("*").length;
  if (elements >= 5000) flaws.push(`it has ${elements} elements`);
  if (document.documentElement.scrollWidth > innerWidth) flaws.push("it is wider than the window");
  if (!document.querySelector("footer")) flaws.push("it ends early");
  return flaws;
})()
