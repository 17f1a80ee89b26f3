package cluster

import (
	"cmp"
	"maps"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/news"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/wiretest"
	"github.com/reprise-run/reprise/partition/leader"
)

// recordedAs has the names in testdata/wire.txt that do not follow from the name of the type.
var recordedAs = map[string]string{"EntityStatusRequest": "entity request", "RetryNowRequest": "retry request"}

// routedForms returns the structs that the router sends, each under the name of its type in lower-case words.
func routedForms(t *testing.T) map[string]any {
	forms := make(map[string]any)
	for _, typ := range route.SentTypes() {
		if typ.Kind() == reflect.Map || typ.Kind() == reflect.Slice {
			typ = typ.Elem()
		}
		// The fields of an InstanceRef are checked as part of most requests.
		if typ.Kind() != reflect.Struct || typ.NumField() == 0 || typ == reflect.TypeFor[api.InstanceRef]() {
			continue
		}
		words := regexp.MustCompile(`\B[A-Z]`).ReplaceAllString(typ.Name(), " $0")
		name := cmp.Or(recordedAs[typ.Name()], strings.ToLower(words))
		if other, ok := forms[name]; ok && reflect.TypeOf(other) != typ {
			t.Fatalf("%v and %T are both recorded as %q", typ, other, name)
		}
		forms[name] = reflect.Zero(typ).Interface()
	}
	return forms
}

func TestWireNames(t *testing.T) {
	inMsgpack := routedForms(t)
	maps.Copy(inMsgpack, map[string]any{
		"limit error":        api.LimitError{},
		"messages of a lane": leader.LaneRun{},
		"answer of a lane":   leader.LaneAnswer{},
		"permit call":        leader.PermitCall{},
		"permit answer":      leader.PermitAnswer{},
		"backup read":        BackupRead{},
		"backup page":        BackupPage{},
	})
	inJSON := control.SentForms()
	maps.Copy(inJSON, map[string]any{
		"node":            local.NodeInfo{},
		"node record":     local.Record{},
		"unopened report": local.Unopened{},
		"pulse":           news.SentForm(),
		"replica request": local.ReplicaRequest{},
		"cut request":     manage.CutRequest{},
		"cut answer":      manage.CutAnswer{},
		"layout":          layout.Layout{},
	})
	wiretest.CheckNames(t, inMsgpack, inJSON)
}
