package history

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Text returns the failure as people see it.
func (f *Failure) Text() string {
	if f.Type == FailurePanic {
		return "panic: " + f.Message
	}
	return f.Message
}

// ActivityName returns the name of the activity whose failure this is or wraps; empty if there is none.
func (f *Failure) ActivityName() string {
	for one := range f.All() {
		if one.Activity != nil {
			return one.Activity.Name
		}
	}
	return ""
}

var (
	// variable is a part of a message that differs between instances: a word with a digit, and what is joined
	// to it. So "order-17", a UUID and an address all count as one.
	variable = regexp.MustCompile(`[\pL\pN]*\pN[\pL\pN]*([-_.:][\pL\pN]+)*`)
	// errorCode finds the numbers that name a cause. Its alternatives are a number after a word such as "status", an
	// error status of HTTP after a word that reports an answer or at the start of a clause, and one before its phrase.
	errorCode = regexp.MustCompile(`(?i:status|errno|sqlstate|error|exit code)"?[ :=]+(\d\w{0,4})\b` +
		`|(?:^|: |(?i:http|http/[\d.]+|code|returned|answered|responded|replied|response|with|got|said|says)"?[ :=(]+)([45]\d\d)\b` +
		`|\b([45]\d\d) \p{Lu}\p{Ll}`)
)

// groupBytes bounds the message in the text of a group.
const groupBytes = 200

// Group returns a text that failures with one cause share: the first line, with "#" for numbers and IDs, and the name of
// the activity. Status codes stay. Only a comparison finds the names in such texts; see [JoinGroups].
func (f *Failure) Group() string {
	if f == nil {
		return "no failure recorded"
	}
	return withActivity(f.masked(true), f.ActivityName())
}

// masked returns the first line with "#" for numbers and IDs.
func (f *Failure) masked(keepCodes bool) string {
	line, _, _ := strings.Cut(f.Text(), "\n")
	if line = strings.ToValidUTF8(Shorten(line, 4*groupBytes), "\uFFFD"); line == "" {
		return Shorten(f.Type, groupBytes)
	}
	var codes [][]int
	if keepCodes {
		codes = errorCode.FindAllStringSubmatchIndex(line, -1)
	}
	text, copied := "", 0
	for _, at := range variable.FindAllStringIndex(line, -1) {
		// Only one alternative has matched, and the others have the index -1.
		if !slices.ContainsFunc(codes, func(c []int) bool { return max(c[2], c[4], c[6]) == at[0] && max(c[3], c[5], c[7]) == at[1] }) {
			text, copied = text+line[copied:at[0]]+"#", at[1]
		}
	}
	return Shorten(text+line[copied:], groupBytes)
}

const activityMark = " (activity "

func withActivity(message, activity string) string {
	if activity == "" {
		return message
	}
	return message + activityMark + strconv.Quote(activity) + ")"
}

// cutActivity is the inverse of withActivity.
func cutActivity(group string) (message, activity string) {
	if i := strings.LastIndex(group, activityMark+`"`); i >= 0 && strings.HasSuffix(group, ")") {
		if name, err := strconv.Unquote(group[i+len(activityMark) : len(group)-1]); err == nil && name != "" {
			return group[:i], name
		}
	}
	return group, ""
}

// Mentions reports whether the type or the text of the failure, or of one that it wraps, contains a text,
// in upper or lower case. The text may also be that of a group. There, "#" also stands for a status code.
func (f *Failure) Mentions(text string) bool {
	parts := func(text string) []string { return strings.Split(strings.ToLower(text), anyName) }
	wanted := parts(text)
	if message, activity := cutActivity(text); activity == f.ActivityName() {
		wanted = parts(message)
	}
	in := func(whole string) (found bool) {
		whole = strings.ToLower(whole)
		for _, part := range wanted {
			if _, whole, found = strings.Cut(whole, part); !found {
				break
			}
		}
		return found
	}
	for one := range f.All() {
		if in(one.Text()) || in(one.Type) || in(one.masked(true)) || in(one.masked(false)) {
			return true
		}
	}
	return false
}
