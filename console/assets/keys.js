// A key does what a visible control does: the one that names it in data-key.

function move(by) {
  const rows = [...document.querySelectorAll("[data-row]")];
  rows[Math.max(rows.indexOf(document.activeElement) + by, 0)]?.focus();
}

document.addEventListener("keydown", event => {
  if (event.key === "Enter" && event.repeat) event.preventDefault(); // it opened this dialog, and must not confirm it
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector(":popover-open")) return;
  if (event.target.matches("input, textarea")) {
    if (event.key === "Escape") event.target.blur();
    return;
  }
  const control = document.querySelector(`[data-key="${CSS.escape(event.key)}"]`);
  if (event.key === "j" || event.key === "k") move(event.key === "j" ? 1 : -1);
  else if (control?.matches("input, section")) control.focus();
  else if (control) control.click();
  else return;
  event.preventDefault();
});

// A form acts once (form.go). A person who comes back to it should know that. After a double click, the browser would show
// the second answer, which may only say that there is nothing left to do.
const confirm = document.getElementById("confirm");
if (confirm) {
  const form = confirm.form.elements.form?.value, note = document.getElementById("sent");
  confirm.form.addEventListener("submit", () => {
    confirm.disabled = true;
    if (form) sessionStorage.setItem(form, "sent");
  });
  window.addEventListener("pageshow", () => {
    confirm.disabled = false;
    if (note) note.hidden = !sessionStorage.getItem(form);
  });
}
