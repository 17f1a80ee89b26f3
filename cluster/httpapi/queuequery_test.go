//go:build long

package httpapi

import (
	"strings"
	"testing"
)

func TestMisspeltQueueParameters(t *testing.T) {
	for raw, want := range map[string]string{
		"queue=runs&QUEUEKEY=acme":   "",
		"queue=runs&other=1":         "",
		"queuedBy=me&queueName=x":    "",
		"queue=runs&queue-key=acme":  "misspelt",
		"queue=runs&Queue_Key=acme":  "misspelt",
		"queue=runs&queueKye=acme":   "misspelt",
		"queue-key=acme":             "misspelt",
		"reprise.queue=runs":         "misspelt",
		"queueKey=acme":              "queueKey needs queue",
		"queue=runs&priority=-100":   "",
		"queue=runs&priority=101":    "from -100 to 100",
		"queue=runs&priority=high":   "from -100 to 100",
		"queue=runs&queuePriority=1": "misspelt",
		"priority=1":                 "priority needs queue",
		"queueKey=":                  "queueKey needs queue",
	} {
		q, err := parseQuery(raw)
		if err != nil {
			t.Fatal(err)
		}
		q.queue()
		if (q.err == nil) != (want == "") || q.err != nil && !strings.Contains(q.err.Error(), want) {
			t.Errorf("%s: %v; want %q", raw, q.err, want)
		}
	}
}
