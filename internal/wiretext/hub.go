package wiretext

import (
	"net/url"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// escapeMark begins the escaped name of a task hub. No name has this character, so a node that does not know the
// escape refuses the call. It would ignore another key in the metadata, and use the default task hub.
const escapeMark = "?"

// FromHub returns the value of the metadata "taskhub".
func FromHub(hub history.TaskHub) string {
	if strings.ContainsFunc(string(hub), func(r rune) bool { return r < ' ' || r > '~' }) {
		return escapeMark + url.PathEscape(string(hub))
	}
	return string(hub)
}

// Hub is the inverse of [FromHub]. The result may be invalid.
func Hub(value string) history.TaskHub {
	if escaped, ok := strings.CutPrefix(value, escapeMark); ok {
		if name, err := url.PathUnescape(escaped); err == nil {
			return history.TaskHub(name)
		}
	}
	return history.TaskHub(value)
}
