package historyfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/userfile"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/internal/wiretext"
)

// format is the version of the files.
const format = 1

// Origin says whose history a file has.
type Origin struct {
	TaskHub  history.TaskHub    `json:"taskHub"`
	Instance history.InstanceID `json:"instanceId"`
}

type file struct {
	Format int `json:"repriseHistory"`
	Origin
	Events []json.RawMessage `json:"events,omitempty"`
	// Marks are by the position of their event, from 1. Earlier releases ignore them.
	Marks map[int]marks `json:"marks,omitempty"`
}

// ErrEmpty says that there is nothing to write.
var ErrEmpty = errors.New("the history has no events yet")

// Write writes a history. It has only one event in memory at a time.
func Write(to io.Writer, of Origin, events iter.Seq2[history.Event, error]) error {
	head, err := json.Marshal(file{Format: format, Origin: of})
	if err != nil {
		return err
	}
	w := bufio.NewWriter(to) // Flush returns its first error
	fmt.Fprintf(w, `%s,"events":[`, head[:len(head)-1])
	comma, position, marked := "", 0, make(map[int]marks)
	for e, err := range events {
		if err != nil {
			return err
		}
		line, err := encode(e, of.Instance)
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s\n%s", comma, line)
		comma, position = ",", position+1
		if m, err := marksOf(e); err != nil {
			return err
		} else if m.Note != nil || m.Failures != nil {
			marked[position] = m
		}
	}
	if comma == "" {
		return ErrEmpty
	}
	fmt.Fprint(w, "\n]")
	if len(marked) > 0 {
		text, err := json.Marshal(marked)
		if err != nil {
			return err
		}
		fmt.Fprintf(w, `,"marks":%s`, text)
	}
	fmt.Fprint(w, "}\n")
	return w.Flush()
}

func encode(e history.Event, of history.InstanceID) ([]byte, error) {
	m, err := wire.FromEvent(e, of)
	if err != nil {
		return nil, err
	}
	text, err := protojson.Marshal(m)
	if err != nil {
		text, err = protojson.Marshal(wiretext.Repaired(m))
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(json.RawMessage(text)) // removes the spaces that protojson adds at random
}

// Parse reads what [Write] has written, also after an editor or a shell has saved it as UTF-16 or with a byte order mark.
func Parse(data []byte) (Origin, []history.Event, error) {
	const notOurs = `not a file of "reprise history ID --export FILE"`
	data, err := userfile.Read(bytes.NewReader(data), 2*len(data)) // UTF-16 grows by half at most
	if err != nil {
		return Origin{}, nil, fmt.Errorf("%s: %w", notOurs, err)
	}
	var f file
	switch err := json.Unmarshal(data, &f); {
	case err != nil:
		return Origin{}, nil, fmt.Errorf("%s: %w", notOurs, userfile.PlaceJSON(err, data))
	case f.Format > format:
		return Origin{}, nil, fmt.Errorf("the file has format %d, and this release of Reprise knows only %d; use a newer one", f.Format, format)
	case f.Format != format || len(f.Events) == 0:
		return Origin{}, nil, errors.New(notOurs)
	}
	events := make([]history.Event, len(f.Events))
	for i, text := range f.Events {
		var m durabletask.HistoryEvent
		err := protojson.Unmarshal(text, &m)
		if err == nil {
			events[i], err = wire.Event(&m)
		}
		if err == nil {
			err = f.Marks[i+1].addTo(&events[i])
		}
		if err != nil {
			return Origin{}, nil, fmt.Errorf("event %d: %w", i+1, err)
		}
	}
	return f.Origin, events, nil
}
