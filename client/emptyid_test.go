package client

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise/history"

	"github.com/reprise-run/reprise/api/durabletask"
)

// A start that is meant to be repeated must not make a new instance each time because its ID is missing.
func TestEmptyID(t *testing.T) {
	for name, s := range map[string]struct {
		opts []StartOption
		want error
	}{
		"alone":           {[]StartOption{WithID("")}, nil},
		"then another ID": {[]StartOption{StartOnce(""), WithID("i")}, nil},
		"once":            {[]StartOption{StartOnce("")}, ErrInvalid},
		"once first":      {[]StartOption{StartOnce("i"), WithID("")}, ErrInvalid},
		"replace":         {[]StartOption{WithID(""), ReplaceExisting(history.Completed)}, ErrInvalid},
	} {
		var sent string
		c := connect(t, []*fakeNode{{start: func(m *durabletask.CreateInstanceRequest) error {
			sent = m.GetInstanceId()
			return nil
		}}})
		if _, err := c.Start(t.Context(), "o", nil, s.opts...); !errors.Is(err, s.want) || (sent == "") != (s.want != nil) {
			t.Errorf("%s: started %q with error %v, want %v", name, sent, err, s.want)
		}
		if s.want == nil {
			continue
		}
		if _, err := c.Execute(t.Context(), "o", nil, s.opts...); !errors.Is(err, s.want) {
			t.Errorf("%s: Execute: %v", name, err)
		}
	}
}
