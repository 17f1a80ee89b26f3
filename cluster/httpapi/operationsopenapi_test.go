//go:build long

package httpapi

import (
	"encoding/json"
	"net/http"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/reprise-run/reprise/api"
)

// loadedDescription is the description as a tool of somebody else reads it.
var loadedDescription = sync.OnceValues(func() (*openapi3.T, error) {
	text, err := json.Marshal(operationsDescription())
	if err != nil {
		return nil, err
	}
	return openapi3.NewLoader().LoadFromData(text)
})

func TestDescriptionOfOperationsIsValidAndComplete(t *testing.T) {
	d, err := loadedDescription()
	if err == nil {
		err = d.Validate(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	if d.Paths.Len() != len(api.Operations())+2 || d.Paths.Value("/blobs/{name}").Get == nil {
		t.Errorf("%d paths for %d operations, an upload and a download", d.Paths.Len(), len(api.Operations()))
	}
	for _, op := range api.Operations() {
		post := d.Paths.Value("/" + op.Name).Post
		request := post.RequestBody.Value.Content.Get("application/json").Schema.Value
		if post.Summary == "" || post.Extensions["x-role"] == "" || post.Extensions["x-role-in"] == "" || !request.Type.Is("object") {
			t.Errorf("%s is described as %+v", op.Name, post)
		}
	}
}

// CheckAnswer checks that an answer to an operation fits the description. The tests with nodes call it.
func CheckAnswer(t *testing.T, operation string, status int, body string) {
	t.Helper()
	d, err := loadedDescription()
	if err != nil {
		t.Fatal(err)
	}
	responses := d.Paths.Value("/" + operation).Post.Responses
	response := responses.Default()
	if status == http.StatusOK {
		response = responses.Status(status)
	}
	var value any
	if err = json.Unmarshal([]byte(body), &value); err == nil {
		err = response.Value.Content.Get("application/json").Schema.Value.VisitJSON(value)
	}
	if err != nil {
		t.Errorf("the answer of %s does not fit the description: %.2000v", operation, err)
	}
}
