//go:build long

package httpapi_test

import (
	"encoding/json"
	"net/url"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// Links lead to their instance, also through clients and proxies that decode and clean paths.
func TestOddNames(t *testing.T) {
	a := start(t, config(t, "n"), registry(new(sync.Map)))
	const hub = "?taskHub=m%C3%BCnchen"
	c := a.node.Client().InTaskHub("münchen")
	for segment, id := range map[string]history.InstanceID{
		"%2E": ".", "%2E%2E": "..", "...": "...", "%20a%20": " a ", "50%25;x": "50%;x", "%252E": "%2E", "%7Btext%7D": "{text}", "$": "$",
	} {
		started := a.want("POST /orchestrators/gate/"+segment+hub, 202, "{…}")
		var links struct{ StatusQueryGetURI, SendEventPostURI, PurgeHistoryDeleteURI string }
		if err := json.Unmarshal([]byte(started.body), &links); err != nil {
			t.Fatal(err)
		}
		again := a.want("GET /instances/"+segment+hub, 202, `{…"instanceId":"`+string(id)+`"…}`).header.Get("Location")
		for _, link := range []string{links.StatusQueryGetURI, started.header.Get("Location"), again} {
			if u := must(url.Parse(link)); path.Clean(u.Path) != u.Path {
				t.Errorf("the link %s leads to %s", link, path.Clean(u.Path))
			}
			a.want("GET "+link, 202, `{…"instanceId":"`+string(id)+`"…}`)
		}
		a.want("POST "+strings.Replace(links.SendEventPostURI, "{eventName}", "open", 1)+` "in"`, 202, "")
		if in, err := c.Wait(t.Context(), id); err != nil || string(in.Output) != `"in"` {
			t.Fatalf("%q: %s, %v", id, in.Output, err)
		}
		a.want("DELETE "+links.PurgeHistoryDeleteURI, 200, `{"instancesDeleted":1}`)
	}
	for segment, key := range map[string]string{"$": "", "%3F$": "$", "%3F.": ".", "%3F..": ".."} {
		a.want("POST /entities/note/"+segment+hub+`&op=write "key `+key+`"`, 202, "")
		a.poll("GET /entities/note/"+segment+hub, 200, `"key `+key+`"`)
		if e, err := c.Entity(t.Context(), history.EntityID("note", key)); err != nil || string(e.State) != `"key `+key+`"` {
			t.Errorf("key %q: %s, %v", key, e.State, err)
		}
	}
	a.want("GET /instances/%3Fa", 400, `{…has the character '?'…}`)
}
