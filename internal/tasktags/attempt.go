package tasktags

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// The tags that the server gives to an attempt. They are never recorded.
const (
	keyTag      = prefix + "key"
	tokenTag    = prefix + "token"
	attemptTag  = prefix + "attempt"
	progressTag = prefix + "progress"
)

// editionTag tells the function of an activity the edition of its caller.
const editionTag = prefix + "edition"

var given = []string{keyTag, tokenTag, attemptTag, progressTag}

// OfAttempt returns the tags of a call, with those that describe this attempt. The caller cannot have set these.
func OfAttempt(task *contract.ActivityTask) map[string]string {
	tags := make(map[string]string, len(task.Tags)+len(given))
	maps.Copy(tags, task.Tags)
	tags[keyTag], tags[tokenTag], tags[attemptTag] = task.Key, tokenOf(task.Attempt), strconv.Itoa(task.Number)
	if delete(tags, progressTag); len(task.Progress) > 0 && utf8.Valid(task.Progress) {
		tags[progressTag] = string(task.Progress)
	}
	return tags
}

func tokenOf(a contract.AttemptID) string {
	return history.AttemptToken{Hub: a.Hub, Instance: a.Instance, Execution: a.Execution, TaskID: a.TaskID, Fence: a.Fence}.String()
}

// Envelope returns the input of an attempt in a JSON object, beside what [OfAttempt] adds. The input keeps its bytes.
//
// .NET wraps each input in an array, and its worker takes the brackets off. It cannot do that inside an envelope,
// so unwrap does it here.
func Envelope(task *contract.ActivityTask, unwrap bool) (history.Payload, error) {
	input, progress := orNull(task.Input), orNull(task.Progress)
	if unwrap && input[0] == '[' && input[len(input)-1] == ']' {
		if inner := orNull(input[1 : len(input)-1]); json.Valid(inner) {
			input = inner
		}
	}
	switch {
	case !json.Valid(input):
		return nil, fmt.Errorf("tag %senvelope: the input of activity %q is not JSON", prefix, task.Name)
	case !json.Valid(progress) || !utf8.Valid(progress):
		return nil, fmt.Errorf("tag %senvelope: the saved progress of activity %q is not JSON", prefix, task.Name)
	}
	key, err := json.Marshal(task.Key)
	if err != nil {
		return nil, fmt.Errorf("encode the key of activity %q: %w", task.Name, err)
	}
	rest := fmt.Appendf(nil, `,"key":%s,"token":"%s","attempt":%d,"progress":%s}`, key, tokenOf(task.Attempt), task.Number, progress)
	if edition, err := strconv.Atoi(task.Tags[editionTag]); err == nil {
		rest = fmt.Appendf(nil, `,"edition":%d%s`, edition, rest)
	}
	return bytes.Join([][]byte{[]byte(`{"input":`), input, rest}, nil), nil
}

func orNull(p []byte) []byte {
	if len(p) == 0 {
		return []byte("null")
	}
	return p
}
