//go:build long

package httpapi

import (
	"net/http"
	"net/url"
	"testing"
)

func TestPurgeRefusesUnknownParameters(t *testing.T) {
	for more, refused := range map[string]bool{
		"status=Failed": true,
		"hub=staging":   true,
		// An empty value, perhaps from a variable that is not set, must not select everything.
		"createdTimeTo=": true, "runtimeStatus=": true, "runtimeStatus=,": true, "instanceIdPrefix=": true, "taskHub=": true, "where=": true,
		"RUNTIMESTATUS=Failed&createdTimeTo=2026-02-01&instanceIdPrefix=a&taskHub=b&connection=c&code=d": false,
	} {
		q, err := parseQuery("createdTimeFrom=2026-01-01&" + more)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := q.purgeFilter(); (err != nil) != refused {
			t.Errorf("%s: error %v, want one: %v", more, err, refused)
		}
	}
}

// A search must not ignore a condition, because people try a purge with it.
func TestSearchRefusesStrayConditions(t *testing.T) {
	var h Handler
	if _, err := h.search(t.Context(), &call{request: &http.Request{}, query: &query{values: url.Values{"tag": {"k=v"}}}}); err == nil {
		t.Error("a search ignores an unknown parameter")
	}
}
