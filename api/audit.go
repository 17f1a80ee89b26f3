package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// maxAuditedText bounds each text of a change, so that a long one cannot push other fields out of the record.
const maxAuditedText = 256

// Audited returns the subject of a call with its change. The answer is nil if there is none.
func Audited(request, answer any) Subject {
	s := SubjectOf(request, answer)
	change, err := s.changeIn(request)
	if s.Change = change; err != nil {
		s.Change = fmt.Sprintf("not recorded: %v", err)
	}
	return s
}

// forAudit removes payloads, and the texts of failures, which may quote them.
var forAudit = Conversion{
	Payload: func(history.Payload) history.Payload { return nil },
	Failure: func(f *history.Failure) *history.Failure { return &history.Failure{Type: f.Type, Code: f.Code} },
	Omits:   true,

	dropsReasons: true, // that of a termination is the output of its run
}

func (s *Subject) changeIn(request any) (string, error) {
	data, err := Encode(forAudit.Apply(request))
	if err != nil {
		return "", err
	}
	var fields map[string]any
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := d.Decode(&fields); err != nil {
		return "", err
	}
	maps.DeleteFunc(fields, func(name string, value any) bool {
		_, isText := value.(string)
		return isText && s.field(name) != nil
	})
	if len(fields) == 0 {
		return "", nil
	}
	data, err = Encode(shortened(fields))
	return string(data), err
}

// shortened cuts the long texts in a decoded value.
func shortened(value any) any {
	switch v := value.(type) {
	case string:
		if len(v) > maxAuditedText {
			return strings.ToValidUTF8(v[:maxAuditedText], "") + "…"
		}
	case []any:
		for i := range v {
			v[i] = shortened(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = shortened(v[name])
		}
	}
	return value
}
