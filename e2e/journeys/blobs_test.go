//go:build long

package journeys

import (
	"net/http/httptest"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/reprisetest"
)

// A person starts a run with a file in its input, and gets the file back from the run's page.
func TestUploadAndDownload(t *testing.T) {
	findBrowser(t)
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOrchestrator[map[string]reprise.Blob, none]("compress"), func(*reprise.Orchestration, map[string]reprise.Blob) (none, error) {
		return none{}, nil
	})
	server := httptest.NewServer(console.New(reprisetest.Start(t, r).Client()))
	t.Cleanup(server.Close)
	b := browse(t, server.URL+"/act?action=start")
	b.sees("#upload", "Upload a file")
	choose := func(file string) {
		eval[bool](b, `{
			const chooser = document.querySelector("#upload input"), chosen = new DataTransfer();
			chosen.items.add(%s);
			chooser.files = chosen.files;
			chooser.dispatchEvent(new Event("change"));
		} true`, file)
	}
	eval[bool](b, `{
		const { name, data } = document.getElementById("confirm").form.elements;
		name.value = "compress";
		data.value = '{"file": ""}';
		data.setSelectionRange(10, 10);
	} true`)
	choose(`new File(["x"], "form", { type: "multipart/form-data" })`)
	b.sees("#uploaded", "form was not stored", "it is a form")
	choose(`new File(["a scan"], "scan.pdf")`)
	b.sees("#uploaded", "scan.pdf is stored as reprise-blob-")
	b.looksRight()

	b.click("#confirm")
	b.sees("#input", `"file": "reprise-blob-`, "Download", "(6 bytes)")
	b.looksRight()
	eval[bool](b, `fetch(document.querySelector("#input .blobs a").href).then(answer => answer.text()).then(text => {
		document.querySelector(".brand").textContent = text;
	}), true`)
	b.sees(".brand", "a scan")
}
