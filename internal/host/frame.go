package host

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// frame is one message in either direction. Each op uses a few of the fields.
type frame struct {
	Op string `json:"op"`
	To int64  `json:"to,omitempty"` // the conversation

	ID  int      `json:"id,omitempty"`
	In  int      `json:"in,omitempty"`
	At  string   `json:"at,omitempty"`
	Of  []int    `json:"of,omitempty"`
	Own []int    `json:"own,omitempty"`
	Now int64    `json:"now,omitempty"`
	Err *failure `json:"err,omitempty"`

	Kind     string   `json:"kind,omitempty"`
	Name     string   `json:"name,omitempty"`
	Version  string   `json:"version,omitempty"`
	Instance string   `json:"instance,omitempty"`
	Duration duration `json:"duration,omitzero"`
	Time     int64    `json:"time,omitempty"`
	Index    int      `json:"index,omitempty"`
	Count    int64    `json:"count,omitempty"`
	Limit    int      `json:"limit,omitempty"`
	Tolerate int      `json:"tolerate,omitempty"`
	Check    bool     `json:"check,omitempty"`
	Keep     bool     `json:"keep,omitempty"`
	Delete   bool     `json:"delete,omitempty"`
	Attempt  int64    `json:"attempt,omitempty"`
	Run      int64    `json:"run,omitempty"`

	Dropped map[int][][]any `json:"dropped,omitempty"` // the fields of results, by their futures

	Target     *target  `json:"target,omitempty"`
	Undo       *target  `json:"undo,omitempty"`
	List       *target  `json:"list,omitempty"`
	Entities   []target `json:"entities,omitempty"` // only their Entity and Key count
	Saga       int      `json:"saga,omitempty"`
	Section    int      `json:"section,omitempty"`
	WithOutput bool     `json:"withOutput,omitempty"`

	Info   any             `json:"info,omitempty"`
	Params json.RawMessage `json:"params,omitempty"`
	Data   json.RawMessage `json:"data,omitempty"`
	State  json.RawMessage `json:"state,omitempty"`

	// Invalid names a field with a value of the wrong type. That may come from the user's code, such as a limit of 1.5.
	// So it is a bug of that code, and must not end the host: the next worker would get the same work.
	Invalid string `json:"invalid,omitempty"`

	body  json.RawMessage // nil: there is no value
	bytes int             // about how much memory a frame has that was read
	// request is set if the frame begins one.
	request *request
}

const (
	// maxPartBytes bounds the header and the body. It leaves room for a value that is too large, so that its sender gets
	// the usual error.
	maxPartBytes = 8 * history.MaxPayloadBytes
	// emptyFrameBytes is about the size of the struct.
	emptyFrameBytes = 512
)

func readFrame(in *bufio.Reader) (f frame, _ error) {
	var lengths [8]byte
	if _, err := io.ReadFull(in, lengths[:]); err != nil {
		return f, err
	}
	header, body := int64(binary.LittleEndian.Uint32(lengths[:])), int64(binary.LittleEndian.Uint32(lengths[4:]))
	if header > maxPartBytes {
		return f, fmt.Errorf("the header of a frame has %d bytes; at most %d are allowed", header, maxPartBytes)
	}
	var skipped int64
	if body > maxPartBytes {
		skipped, body = body, 0
	}
	data := make([]byte, header+body)
	if _, err := io.ReadFull(in, data); err != nil {
		return f, err
	}
	err := json.Unmarshal(data[:header], &f)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && f.Op != "" {
		f.Invalid = fmt.Sprintf("%s: %q must be %s; got %s", f.Op, wrong.Field, formOf(wrong.Type), wrong.Value)
	} else if err != nil {
		return f, fmt.Errorf("read the header of a frame: %w", err)
	}
	if body > 0 {
		f.body = data[header:]
	}
	if skipped > 0 {
		if _, err := io.CopyN(io.Discard, in, skipped); err != nil {
			return f, err
		}
		f.body = tooLargeValue(skipped)
	}
	f.bytes = emptyFrameBytes + int(header) + len(f.body)
	return f, nil
}

// tooLargeValue stands for a body that the host does not even read. It is refused wherever that would be, and begins
// with the real size.
func tooLargeValue(size int64) json.RawMessage {
	text := bytes.Repeat([]byte("x"), history.MaxPayloadBytes+1)
	copy(text, fmt.Sprintf(tooLargeForm, size))
	text[len(text)-1] = '"'
	return text
}

const tooLargeForm = `"a value of %d bytes `

// valueOfBody returns what to pass to package reprise, or to the client, for a body.
func valueOfBody(body json.RawMessage) any {
	if body == nil {
		return reprise.None{}
	}
	if len(body) == history.MaxPayloadBytes+1 {
		var size internalapi.TooLarge
		if _, err := fmt.Sscanf(string(body[:64]), tooLargeForm, &size); err == nil {
			return size
		}
	}
	return body
}

func writeFrame(out *bufio.Writer, f *frame) error {
	header, err := json.Marshal(f)
	if err != nil {
		return fmt.Errorf("write the header of %s: %w", f.Op, err)
	}
	lengths := binary.LittleEndian.AppendUint32(out.AvailableBuffer(), uint32(len(header)))
	for _, part := range [][]byte{binary.LittleEndian.AppendUint32(lengths, uint32(len(f.body))), header, f.body} {
		if _, err := out.Write(part); err != nil {
			return err
		}
	}
	return nil
}
