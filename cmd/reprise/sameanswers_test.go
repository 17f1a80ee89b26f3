//go:build long

package main

import (
	"encoding/json"
	"html"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
)

var dialogText = regexp.MustCompile(`<p id="refusal"[^>]*>(.*?)</p>|<ul id="consequences"><li>(.*?)</ul>`)

// A dry run and the console's dialog have the sentences of the node's preview, and the dialog has no others.
func TestCommandAndConsoleSayTheSame(t *testing.T) {
	s := newOutage(t)
	s.fail("apology1", "wires1", "own-parent1", "declined1", "sleep1")
	s.says(cli.ExitOK, "start unbound --id open")
	s.says(cli.ExitOK, "purge sleep1", "!archive")
	s.says(cli.ExitOK, "hub set default --plain --archive "+t.TempDir())
	c := orPanic(client.Dial([]string{os.Getenv("REPRISE_ADDRESS")}))
	defer c.Close()
	site := console.New(c)
	view := func(path string) string {
		r, w := httptest.NewRequest(http.MethodGet, "http://localhost/"+path, nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1"
		site.ServeHTTP(w, r)
		return w.Body.String()
	}
	dialog := func(query string) string { return view("act?" + query) }
	for _, dry := range []struct{ command, dialog, has string }{
		{"rewind declined1", "action=rewind&id=declined1", "goes back"},
		{"rewind wires1", "action=rewind&id=wires1", "at most once"},
		{"restart declined1", "action=restart&id=declined1", "again"},
		{"purge declined1", "action=purge&id=declined1", "archive"},
		{"cancel declined1", "action=cancel&id=declined1", "failed already"},
		{"terminate open", "action=terminate&id=open", ""},
		{"suspend open", "action=suspend&id=open", ""},
		{"rewind --name order", "action=rewind&name=order", "1 of them would be refused"},
		{"rewind --name order --keep-failure ship", "action=rewind&name=order&keep-failure=ship", "old failure"},
		{"purge --name order --recursive", "action=purge&name=order&recursive=yes", "archive"},
		{"restart --name order --allow-repeats", "action=restart&name=order&undone=%2Brepeats", "replace the old ones"},
		{"terminate --name unbound", "action=terminate&name=unbound", "cannot clean up"},
	} {
		args := strings.Fields(dry.command + " --dry-run")
		var fromNode history.Preview
		if err := json.Unmarshal([]byte(try(t, "", append(args, "-o", "json")...).stdout), &fromNode); err != nil {
			t.Fatalf("%s: %v", dry.command, err)
		}
		want := fromNode.Consequences
		if fromNode.ShortRefusal != "" {
			want = []string{fromNode.ShortRefusal}
		} else if fromNode.Refusal != "" {
			want = []string{fromNode.Refusal}
		}
		printed := try(t, "", args...)
		if slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(printed.stdout+printed.stderr, s) }) || !strings.Contains(strings.Join(want, ""), dry.has) {
			t.Errorf("%s printed %+v; want %q, with %q", dry.command, printed, want, dry.has)
		}

		page := dialog(dry.dialog)
		found := dialogText.FindStringSubmatch(page)
		if found == nil {
			t.Fatalf("%s: %s", dry.dialog, page)
		}
		shown := strings.Split(html.UnescapeString(found[1]+found[2]), "<li>")
		if !strings.Contains(dry.dialog, "id=") { // it repeats the filter
			shown = shown[1:]
		}
		if !slices.Equal(shown, want) {
			t.Errorf("%s:\nthe console says %q\nthe command says %q", dry.command, shown, want)
		}
	}
	for _, way := range []string{"Run it again only if it has not", "keep its failure, so that only the other failed steps run again"} {
		s.says(cli.ExitRefused, "rewind wires1", way)
		if page := dialog("action=rewind&id=wires1"); !strings.Contains(page, way) || !strings.Contains(page, "keep-failure=") {
			t.Errorf("the dialog of a refused rewind lacks %q: %s", way, page)
		}
	}
	s.says(cli.ExitOK, "schedule create nightly --every 1d --start order")
	s.says(cli.ExitOK, "schedule pause nightly")
	const waits = "schedule is paused, so these times wait"
	const end = "to Fri 2020-01-03 23:59:59 UTC"
	s.says(cli.ExitOK, "schedule backfill nightly 2020-01-01 2020-01-03 --dry-run", waits, end)
	if page := dialog("action=backfill&schedule=nightly&from=2020-01-01&to=2020-01-03"); !strings.Contains(page, waits) || !strings.Contains(page, end) {
		t.Errorf("the dialog of a backfill: %s", page)
	}
	s.says(cli.ExitOK, "schedule create slow --every 1d --start unbound --overlap queue --missed all")
	s.says(cli.ExitOK, "schedule trigger slow", "!has not ended")
	for _, same := range []struct{ command, view, text string }{
		{"schedule show slow", "schedule?name=slow", "he new run waits"},
		{"schedule show slow", "schedule?name=slow", "run, one after the other"},
		{"schedule trigger slow", "act?action=trigger&schedule=slow", "has not ended, so the new run waits"},
		{"list --name ordr", "instances?name=ordr", "similar names are order"},
		{"purge --name ordr --dry-run", "act?action=purge&name=ordr", "similar names are order"},
		{"rewind --name order --dry-run", "act?action=rewind&name=order", "such as a second payment"},
	} {
		if s.says(cli.ExitOK, same.command, same.text); !strings.Contains(view(same.view), same.text) {
			t.Errorf("%s lacks %q: %s", same.view, same.text, view(same.view))
		}
	}
	s.says(cli.ExitOK, "schedule pause nightly --reason audit")
	if page := dialog("action=pause&schedule=nightly"); strings.Contains(page, `id="refusal"`) {
		t.Errorf("only the console refuses another reason for a pause: %s", page)
	}
	s.says(cli.ExitOK, "purge declined1", "Nothing is written to the archive", "!for good")
	s.says(cli.ExitOK, "purge --name order --yes", "Nothing is written to the archive")
}
