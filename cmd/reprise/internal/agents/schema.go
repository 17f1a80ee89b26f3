package agents

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/reprise-run/reprise/internal/opschema"
)

// schema describes the arguments of a tool: the request of its operation, without the fields that are withheld.
func (t tool) schema() (*jsonschema.Schema, error) {
	s := opschema.Of(t.Request)
	for _, name := range t.withheld {
		delete(s.Properties, name)
	}
	s.PropertyOrder = slices.DeleteFunc(s.PropertyOrder, func(name string) bool { return s.Properties[name] == nil })
	s.Description = "" // it is for readers of the Go code
	for {              // a definition may be the only one that refers to another one
		text, err := json.Marshal(s)
		before := len(s.Defs)
		maps.DeleteFunc(s.Defs, func(name string, _ *jsonschema.Schema) bool {
			return !strings.Contains(string(text), `"#/$defs/`+name+`"`)
		})
		if err != nil || len(s.Defs) == before {
			return s, err
		}
	}
}
