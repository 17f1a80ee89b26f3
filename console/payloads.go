package console

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"unicode/utf8"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// runPayload is a payload at the top of an instance's page.
type runPayload struct {
	Name, Title string
	Data        history.Payload
}

// Payloads returns those that the instance has.
func (in instance) Payloads() []runPayload {
	all := []runPayload{{"input", "Input", in.Input}, {"result", "Result", in.Output}, {"custom-status", "Custom status", in.CustomStatus}}
	return slices.DeleteFunc(all, func(p runPayload) bool { return len(p.Data) == 0 })
}

// Copy returns the exact text for the clipboard. It is empty if the payload is too large for a page, or HTML would
// change it.
func (p runPayload) Copy() string {
	if len(p.Data) > shownBytes || p.Data.Encrypted() || !utf8.Valid(p.Data) || bytes.ContainsAny(p.Data, "\x00\r") {
		return ""
	}
	return string(p.Data)
}

// exportPayload sends a whole payload as a file.
func exportPayload(ctx context.Context, w http.ResponseWriter, v *visit) error {
	in, err := v.client.StatusOf(client.Dispensable(ctx), v.id(), v.execution())
	if err != nil {
		return err
	}
	all := instance{Instance: in}.Payloads()
	i := slices.IndexFunc(all, func(p runPayload) bool { return p.Name == v.Get("payload") })
	if i < 0 {
		return badInput("the instance has no payload %.64q", v.Get("payload"))
	}
	file := &download{w: w, name: v.Get("id") + "-" + all[i].Name, binary: !json.Valid(all[i].Data)}
	if _, err := file.Write(all[i].Data); err != nil {
		panic(http.ErrAbortHandler) // as in [export]
	}
	return nil
}
