package history

import (
	"regexp"
	"strings"
)

// stepText matches the beginning of what [Describe] says about a decision: its kind, and its name or status.
var stepText = regexp.MustCompile(`^(?:#\d+ )?([A-Z]\w+)( "(?:[^"\\]|\\.)*"| [A-Z]\w+)?`)

// MismatchIn reads the text of a [NondeterminismError], which is all that a parked instance keeps of it. It
// returns the two steps without positions, payloads, times and IDs, such as `TaskScheduled "charge"`. So the
// result is the same for all instances that one change of the code affects in the same way. A side without
// a step is empty.
func MismatchIn(text string) (recorded, decided, site string) {
	const says, does, at = " the history says: ", "; the code does: ", " (at "
	_, sides, _ := strings.Cut(text, says)
	end := strings.LastIndex(sides, at)
	if end < 0 {
		return "", "", ""
	}
	parts := strings.Split(sides[:end], does)
	for _, part := range parts[1:] { // several, if a payload has the same words
		if strings.HasPrefix(part, "#") || len(parts) == 2 {
			decided = stepIn(part)
			break
		}
	}
	return stepIn(parts[0]), decided, strings.TrimSuffix(sides[end+len(at):], ")")
}

func stepIn(description string) string {
	m := stepText.FindStringSubmatch(description)
	switch {
	case m == nil:
		return ""
	case m[1] == KindEntityLockRequested.String(): // IDs follow, not a name
		return m[1]
	}
	return m[1] + m[2]
}
