// Stores a chosen file as a blob, and puts its name into the data of a dialog. blobs.go has the other side.

const chooser = document.querySelector("#upload input");

function upload(file, report) {
  return new Promise((resolve, reject) => {
    if (file.size > chooser.dataset.maxBytes) return reject(new Error("A blob has at most 1 GiB."));
    const request = new XMLHttpRequest(); // fetch tells no progress
    request.upload.onprogress = ({ loaded, total }) => report(`Uploading: ${Math.floor(100 * loaded / total)} %`);
    request.onload = () => request.status === 200 ? resolve(request.responseText) : reject(new Error(request.responseText));
    request.onerror = () => reject(new Error("The file could not be read, or the connection broke."));
    request.open("PUT", chooser.dataset.url);
    request.send(file);
  });
}

// insert puts a name at the cursor, as a JSON string.
function insert(field, name) {
  const { value, selectionStart: start, selectionEnd: end } = field;
  const inQuotes = value[start - 1] === '"' && value[end] === '"';
  field.setRangeText(inQuotes ? name : `"${name}"`, start, end, "end");
}

chooser?.addEventListener("change", async () => {
  const [file] = chooser.files, { data, confirm } = chooser.form.elements;
  const report = text => { document.getElementById("uploaded").textContent = text; };
  if (!file) return;
  chooser.disabled = confirm.disabled = true;
  try {
    const name = await upload(file, report);
    insert(data, name);
    report(`${file.name} is stored as ${name}.`);
  } catch (error) {
    report(`${file.name} was not stored. ${error.message}`);
  }
  chooser.disabled = confirm.disabled = false;
  chooser.value = "";
  data.focus();
});
