package history

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/internal/hubsettings"
)

func TestEachHubSettingHasARow(t *testing.T) {
	var fields, rows []string
	var collect func(prefix string, of reflect.Type)
	collect = func(prefix string, of reflect.Type) {
		for _, f := range reflect.VisibleFields(of) {
			switch name := prefix + f.Name; {
			case name == "Deleted" || name == "Canary": // they have calls of their own
			case name == "PlainArchive": // it belongs to a change
			case f.Type.Kind() == reflect.Struct:
				collect(name+".", f.Type)
			default:
				fields = append(fields, name)
			}
		}
	}
	collect("", reflect.TypeFor[HubSettings]())
	for _, row := range hubsettings.Table {
		rows = append(rows, row.Field)
	}
	slices.Sort(fields)
	if slices.Sort(rows); !slices.Equal(rows, fields) {
		t.Errorf("internal/hubsettings has rows for\n%q, want\n%q", rows, fields)
	}
}

func TestHubSettingsChangeOnlyNamedFields(t *testing.T) {
	before := HubSettings{Retain: Retention{Completed: 1, Failed: 2}, Archive: "/a"}
	got, err := before.With(HubSettings{Retain: Retention{Completed: 3, Failed: 4}}, HubRetainFailed, HubArchive)
	if want := (HubSettings{Retain: Retention{Completed: 1, Failed: 4}}); err != nil || got != want {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	if _, err := before.With(HubSettings{Deleted: true}, "deleted"); err == nil {
		t.Error("a field that is no setting was accepted")
	}
}

func TestHubSettingsFitRelease06(t *testing.T) {
	var s HubSettings
	const old = `{"retain":{"failed":2},"limits":{},"parkNondeterministic":true,"edition":2}`
	if err := json.Unmarshal([]byte(old), &s); err != nil || s != (HubSettings{Retain: Retention{Failed: 2}}) {
		t.Errorf("read %+v, %v", s, err)
	}
	if got, err := json.Marshal(HubSettings{}); err != nil || string(got) != `{"retain":{},"limits":{},"edition":2}` {
		t.Errorf("wrote %s, %v", got, err)
	}
	if got, err := s.With(HubSettings{Archive: "/a"}, "park_nondeterministic", HubArchive, "edition"); err != nil || got.Archive != "/a" {
		t.Errorf("with the names that a client of 0.6 sends: %+v, %v", got, err)
	}
}
