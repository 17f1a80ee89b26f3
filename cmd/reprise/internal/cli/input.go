package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/settings"
	"github.com/reprise-run/reprise/internal/userfile"
)

// InputFlag adds a flag for a JSON value. The returned function reads the value when the
// command runs; it returns nil if the flag was not given.
func (p *Program) InputFlag(cmd *cobra.Command, flag, what string) func() (history.Payload, error) {
	text := cmd.Flags().String(flag, "", what+": `JSON`, @file, or - for standard input")
	return func() (history.Payload, error) {
		if !cmd.Flags().Changed(flag) {
			return nil, nil
		}
		return p.readInput(flag, *text)
	}
}

// readInput returns the JSON value of a flag: the text itself, the content of a file
// (@name), or standard input (-).
func (p *Program) readInput(flag, text string) (history.Payload, error) {
	data, from := []byte(text), "--"+flag
	var err error
	switch {
	case text == "-":
		from = "standard input"
		if data, err = userfile.Read(p.Stdin, history.MaxPayloadBytes); err != nil {
			err = fmt.Errorf("%s: %w", from, err)
		}
	case strings.HasPrefix(text, "@"):
		if from, err = p.Path(text[1:]); err == nil {
			data, err = userfile.ReadFile(from, history.MaxPayloadBytes)
		}
	default:
		data = bytes.TrimPrefix(data, []byte("\ufeff")) // from "$(cat file)"
		if err = userfile.Check(string(data)); err != nil {
			err = fmt.Errorf("%s: %w", from, err)
		}
	}
	switch {
	case errors.Is(err, userfile.ErrTooLarge) || len(data) > history.MaxPayloadBytes:
		return nil, fmt.Errorf("%s: %w: the limit is %d bytes; store the data with \"reprise blob put\", and pass its name",
			from, client.ErrTooLarge, history.MaxPayloadBytes)
	case err != nil:
		return nil, Usage("read the input: %w", err)
	case len(bytes.TrimSpace(data)) == 0:
		return nil, Usage("%s is not JSON: it is empty; leave out --%s for no value", from, flag)
	case !json.Valid(data):
		return nil, Usage("%s is not JSON: %v%s", from, userfile.PlaceJSON(json.Unmarshal(data, new(any)), data), inputAdvice(text))
	}
	return data, nil
}

// inputAdvice returns what may have gone wrong with the value of a flag that is not JSON, or "".
func inputAdvice(text string) string {
	switch {
	case text == "-" || strings.HasPrefix(text, "@") || strings.Contains(text, `"`):
		return ""
	case settings.PathExists(text):
		return "; for the content of the file, write @" + text
	case strings.HasPrefix(text, "{"):
		return `; names and texts need double quotes, which a shell may have removed: write '{"name": "text"}', or use @file`
	}
	return `; a text needs double quotes, which a shell may have removed: write '"text"', or use @file`
}

// AsJSON returns a payload as JSON; see [eventjson.Payload].
func AsJSON(p history.Payload) json.RawMessage { return eventjson.Payload(p) }

// FailureJSON is the JSON form of a failure.
type FailureJSON = eventjson.Failure
