package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestErrorsNameThePayload(t *testing.T) {
	c := &Client{config: config{codec: reprise.JSON}}
	_, badOutput := output[int](c, Instance{ID: "a", Status: history.Completed, Output: history.Payload(`"text"`)})
	for what, err := range map[string]error{
		`output of "a"`:        badOutput,
		`data of event "paid"`: Raise(t.Context(), c, "a", reprise.NewEvent[func()]("paid"), nil),
	} {
		if bad, ok := errors.AsType[*reprise.PayloadError](err); !ok || bad.What != what || !strings.Contains(err.Error(), what) {
			t.Errorf("got %v, want an error about the %s", err, what)
		}
	}
}
