package httpapi

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"sync"

	"go.yaml.in/yaml/v3"
)

//go:embed openapi.yaml
var openAPIText []byte

// openAPI returns the description as JSON, with the aliases of the YAML resolved.
var openAPI = sync.OnceValues(func() (json.RawMessage, error) {
	var description map[string]any
	if err := yaml.Unmarshal(openAPIText, &description); err != nil {
		return nil, fmt.Errorf("read the OpenAPI description: %w", err)
	}
	delete(description, "x-shared")
	return json.Marshal(description)
})

func (*Handler) describe(context.Context, *call) (answer, error) {
	description, err := openAPI()
	return found(description), err
}
