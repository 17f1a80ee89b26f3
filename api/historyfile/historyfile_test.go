package historyfile

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// golden is format 1. People keep such files in their repositories, so it must stay readable.
const golden = `{"repriseHistory":1,"taskHub":"shop","instanceId":"order-42","events":[
{"eventId":-1,"timestamp":"2026-12-24T10:00:00Z","orchestratorStarted":{}},
{"eventId":-1,"timestamp":"2026-12-24T10:00:00Z","executionStarted":{"name":"place","input":"ImxhbXAi","orchestrationInstance":{"instanceId":"order-42","executionId":"e1"}}},
{"timestamp":"2026-12-24T10:00:00.000000001Z","taskScheduled":{"name":"charge","input":"/wA="}}
]}
`

func write(of Origin, events []history.Event) ([]byte, error) {
	var file bytes.Buffer
	err := Write(&file, of, func(yield func(history.Event, error) bool) {
		for _, e := range events {
			if !yield(e, nil) {
				return
			}
		}
	})
	return file.Bytes(), err
}

func TestGolden(t *testing.T) {
	of, events, err := Parse([]byte(golden))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := write(of, events); err != nil || string(again) != golden {
		t.Errorf("%v\n%s", err, again)
	}
}

func TestFileSavedOnWindows(t *testing.T) {
	crlf, utf16 := strings.ReplaceAll(golden, "\n", "\r\n"), "\xff\xfe"
	for _, c := range crlf {
		utf16 += string(c) + "\x00"
	}
	for _, text := range []string{"\ufeff" + crlf, utf16} {
		of, events, err := Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if again, err := write(of, events); err != nil || string(again) != golden {
			t.Errorf("%v\n%s", err, again)
		}
	}
}

func TestBadFiles(t *testing.T) {
	for text, want := range map[string]string{
		`[{"position":1}]`:     "not a file of",
		`{}`:                   "not a file of",
		golden[:200]:           "not a file of",
		`{"repriseHistory":2}`: "use a newer one",
		strings.Replace(golden, "taskScheduled", "taskDreamed", 1): "event 3",

		strings.Replace(golden, "shop", "sh\xf6p", 1): "line 1, column 34: not UTF-8",
		golden + "<<<<<<< HEAD":                       "line 6, column 1: invalid character",
	} {
		if _, _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestFileKeepsWhatAReplayNeeds(t *testing.T) {
	events := []history.Event{
		{Body: &history.TimerCreated{}, Extra: history.Note{Timer: "deadline"}.Extra()},
		{ID: history.NoID, Body: &history.TaskFailed{Failure: &history.Failure{Inner: []*history.Failure{{Extra: []byte{0x98, 0xbb, 0x18, 0x01}}}}}},
		{ID: history.NoID, Body: &history.SubOrchestrationInstanceCompleted{}, Extra: history.Note{Strays: make([]history.Stray, 1)}.Extra()},
	}
	file, err := write(Origin{}, events)
	if err != nil {
		t.Fatal(err)
	}
	if _, again, err := Parse(file); err != nil || !reflect.DeepEqual(again, events) {
		t.Errorf("%v\n%s", err, file)
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add([]byte(golden))
	f.Fuzz(func(t *testing.T, data []byte) {
		of, events, err := Parse(data)
		if err != nil {
			return
		}
		file, err := write(of, events)
		if err != nil {
			t.Fatal(err)
		}
		if _, again, err := Parse(file); err != nil || !reflect.DeepEqual(again, events) {
			t.Errorf("%v\n%s", err, file)
		}
	})
}
