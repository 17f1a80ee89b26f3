// A button with data-copy puts that text on the clipboard.

async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  // Without HTTPS, a browser has only the older way.
  document.oncopy = event => {
    event.clipboardData.setData("text/plain", text);
    event.preventDefault();
  };
  const copied = document.execCommand("copy");
  document.oncopy = null;
  if (!copied) throw new Error("the browser has refused to copy");
}

document.addEventListener("click", async ({ target }) => {
  if (!target.matches("[data-copy]")) return;
  target.textContent = await copy(target.dataset.copy).then(() => "Copied", () => "The browser refuses to copy");
  target.onblur = () => { target.textContent = "Copy"; };
});
