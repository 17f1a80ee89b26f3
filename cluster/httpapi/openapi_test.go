//go:build long

package httpapi

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/streamhttp"
)

type operation struct {
	Role       string `json:"x-role"`
	Parameters []struct{ Name, In string }
	Responses  map[string]any
}

type description struct {
	Paths      map[string]map[string]operation
	Components struct {
		Schemas map[string]struct{ Properties map[string]any }
	}
}

func described(t *testing.T) (d description) {
	t.Helper()
	text, err := openAPI()
	if err = cmp.Or(err, json.Unmarshal(text, &d)); err != nil {
		t.Fatal(err)
	}
	return d
}

// CheckDescribed checks that the description has the parameters of a request, and the status of its answer.
// The tests with nodes call it for each request.
func CheckDescribed(t *testing.T, r *http.Request, status int) {
	t.Helper()
	c, err := newCall(r)
	if err != nil {
		return // it has no route
	}
	op := described(t).Paths[c.route.pattern][strings.ToLower(r.Method)]
	delete(c.query.values, "code")
	for _, p := range op.Parameters {
		delete(c.query.values, strings.ToLower(p.Name))
	}
	if op.Responses[strconv.Itoa(status)] == nil || len(c.query.values) > 0 {
		t.Errorf("%s %s: openapi.yaml lacks the status %d or the parameters %v", r.Method, c.route.pattern, status, c.query.values)
	}
}

func TestDescriptionHasTheRoutes(t *testing.T) {
	roles := map[string]api.Need{"": api.Everybody, "read": api.Reader, "work": api.Answerer, "operate": api.Operator, "administer": api.Admin}
	got, want := map[string]api.Need{}, map[string]api.Need{}
	for _, r := range routes {
		want[r.method+" "+r.pattern] = r.needs
	}
	for path, methods := range described(t).Paths {
		for method, op := range methods {
			got[strings.ToUpper(method)+" "+path] = roles[op.Role]
			rest := path
			for _, p := range op.Parameters {
				rest = strings.Replace(rest, "{"+p.Name+"}", "", 1)
			}
			if strings.Contains(rest, "{") {
				t.Errorf("%s %s lacks a parameter of its path", method, path)
			}
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("openapi.yaml has\n%v\nwant\n%v", got, want)
	}
}

func TestDescriptionHasTheFields(t *testing.T) {
	for name, body := range map[string]any{
		"Problem": streamhttp.Problem{}, "Links": links{}, "Status": instanceStatus{}, "Event": event{}, "Purged": purged{}, "Entity": entityStatus{},
		"Unhandled": eventjson.Unhandled{}, "Stream": eventjson.Stream{}, "RewindPreview": rewindPreview{}, "Plan": history.Plan{}, "PlannedStep": history.PlannedStep{},
	} {
		var want []string
		for _, f := range reflect.VisibleFields(reflect.TypeOf(body)) {
			if tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && tag != "-" {
				want = append(want, cmp.Or(tag, f.Name))
			}
		}
		slices.Sort(want)
		if got := slices.Sorted(maps.Keys(described(t).Components.Schemas[name].Properties)); !slices.Equal(got, want) {
			t.Errorf("schema %s has %v, want %v", name, got, want)
		}
	}
}
