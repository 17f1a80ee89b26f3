package reason

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// This file reads the texts that earlier releases store or send instead of data.

// missingKey matches the error for [NoKey] within a chain of errors.
var missingKey = regexp.MustCompile(`(?:^|[:,] )` + NoKey.Text() + `(?:: its ID is ([0-9a-f]+)|[:;] |$)`)

// Read returns the reason that a text without a code stands for. known is what the caller knows without the text.
// Only its refinements are tried, so that the words of users in other reasons decide nothing.
func Read(known Code, text string) Reason {
	if NoKey.Is(known) {
		if m := missingKey.FindStringSubmatch(text); m != nil {
			return NoKey.With(m[1])
		}
		if field, ok := match(UnknownField.row().texts[0], text); ok {
			return UnknownField.With(field)
		}
		if strings.Contains(text, ", because "+Misfit.Text()+": ") {
			return Misfit.With()
		}
	}
	_, quotesWorker := match(WorkerRefused.row().texts[0], text)
	for _, r := range table {
		if known == Unbound && quotesWorker && !r.workers {
			continue
		}
		if r.within != known {
			continue
		}
		for _, form := range r.texts {
			if subject, ok := match(form, text); ok {
				return Reason{r.code, subject}
			}
		}
	}
	return Reason{Code: known}
}

// ReadGroup returns the reason of a group of unbound work that has no code. For other groups, it is the zero value.
func ReadGroup(title, detail string) Reason {
	for _, known := range []Code{Unbound, ActivityUnbound} {
		if _, ok := match(known.row().title, title); ok {
			return Read(known, detail)
		}
	}
	return Reason{}
}

func match(form, text string) (subject string, ok bool) {
	if beginning, open := strings.CutSuffix(form, "*"); open {
		return "", strings.HasPrefix(text, beginning)
	}
	before, after, hasSubject := strings.Cut(form, "%s")
	if words, anywhere := strings.CutPrefix(before, "*"); anywhere {
		_, text, ok = strings.Cut(text, words)
	} else {
		text, ok = strings.CutPrefix(text, before)
	}
	subject, ends := strings.CutSuffix(text, after)
	_, notAName := strconv.Unquote(subject)
	quotesError := after != "" && notAName != nil && strings.Contains(subject, ": ") // which may end with any words
	return subject, ok && ends && !quotesError && (hasSubject || subject == "")
}

// ReadDropping reads a text for [UnknownField], whose stored and sent forms have room only for the unknown field.
// missing is that of [Dropping]. inMessage is set if the field counts only because another release declares it.
func ReadDropping(text string) (missing string, inMessage bool) {
	if m := missingField.FindStringSubmatch(text); m != nil {
		missing = m[1]
	}
	return missing, unreadMessage.MatchString(text) && !strings.Contains(text, alreadyRead)
}

// ReadResult reads a text for [Misfit] or [UnknownField]. It reports whether the value is the result of a step, and
// returns the name of that step if it is an activity.
func ReadResult(text string) (activity string, ok bool) {
	m := unreadResult.FindStringSubmatch(text)
	if m == nil {
		return "", false
	}
	activity, _ = strconv.Unquote(m[1])
	return activity, true
}

var (
	unreadResult  = regexp.MustCompile(`it does not read the output of (?:activity ("(?:[^"\\]|\\.)*"))?`)
	missingField  = regexp.MustCompile(`"([^"]+)" is missing, and the code would drop the field "`)
	unreadMessage = regexp.MustCompile(`it does not read the (?:event|update) "`)
)

// The words between the parts of the text for [Mismatch].
const says, does, at = " the history says: ", "; the code does: ", " (at "

// WithoutInputs returns a text in which the report of a [Mismatch], if there is one, only names the two steps. The report
// may be cut short.
func WithoutInputs(text string) string {
	before, sides, found := strings.Cut(text, says)
	if !found {
		return text
	}
	recorded, decided, _ := ReadMismatch(text)
	site := endingSite.FindString(sides)
	if site == "" {
		return before + says + cmp.Or(BriefStep(sides), "nothing")
	}
	return before + says + cmp.Or(recorded, "nothing") + does + cmp.Or(decided, "nothing") + site
}

// InReplay follows the panic in a text for [PanickedInReplay].
const InReplay = "; that was in a replay"

// ReadPanic returns a text for [PanickedInReplay] without the two steps.
func ReadPanic(text string) string {
	panicked, _, _ := strings.Cut(text, InReplay)
	return panicked
}

// endingSite matches the end of the report, and of a sentence around it.
var endingSite = regexp.MustCompile(` \(at [^"()]*\)\.?$`)

// ReadMismatch reads the text of a row for [Mismatch] that has no fields.
func ReadMismatch(text string) (recorded, decided, site string) {
	_, sides, _ := strings.Cut(text, says)
	end := strings.LastIndex(sides, at)
	if end < 0 {
		return "", "", ""
	}
	parts := strings.Split(sides[:end], does)
	for _, part := range parts[1:] { // several, if a payload has the same words
		if strings.HasPrefix(part, "#") || len(parts) == 2 {
			decided = BriefStep(part)
			break
		}
	}
	return BriefStep(parts[0]), decided, strings.TrimSuffix(sides[end+len(at):], ")")
}

// stepText matches the beginning of what history.Describe says about a decision: its kind, and its name or status.
var stepText = regexp.MustCompile(`^(?:#\d+ )?([A-Z]\w+)( "(?:[^"\\]|\\.)*"| [A-Z]\w+)?`)

// BriefStep shortens the description of a decision to what many instances have in common.
func BriefStep(description string) string {
	m := stepText.FindStringSubmatch(description)
	switch {
	case m == nil:
		return ""
	case m[1] == "EntityLockRequested": // IDs follow, not a name
		return m[1]
	}
	return m[1] + m[2]
}

// ReadOverload returns why a node is overloaded, from a refusal that has no trailer for that. It may be empty.
func ReadOverload(message string) string {
	_, why, _ := strings.Cut(message, overloaded)
	why, _, _ = strings.Cut(why, "; nothing was done")
	return why
}

const overloaded, retryAfter = "partition is overloaded: ", "; retry after "

// PeerOverload returns the form in which nodes of all releases tell each other why they refuse, and for how long.
func PeerOverload(why string, after time.Duration) string {
	return overloaded + why + retryAfter + after.String()
}

// ReadPeerOverload reads a result of [PeerOverload].
func ReadPeerOverload(text string) (why string, after time.Duration, ok bool) {
	text, ok = strings.CutPrefix(text, overloaded)
	at := strings.LastIndex(text, retryAfter)
	if !ok || at < 0 {
		return "", 0, false
	}
	after, err := time.ParseDuration(text[at+len(retryAfter):])
	return text[:at], after, err == nil
}

// BeingChecked is what nodes and Go workers of all releases send for a withheld name until its first check has ended.
const BeingChecked = "its open instances are being checked"

// DaysChanged begins the skipped time with which a schedule records that it has corrected a misread expression.
// Earlier releases keep and show such an entry, but would drop a new field.
const DaysChanged = "its days have changed: "

// IsDaysChanged reports whether the reason of a skipped time is such a record.
func IsDaysChanged(text string) bool { return strings.HasPrefix(text, DaysChanged) }

// IsInvalidMessage reports whether the recorded text of a reprise.PayloadError is about an event or an update that
// cannot be decoded. The fields of that error are recorded with the user's codec, so a node cannot read them.
func IsInvalidMessage(text string) bool { return invalidMessage.MatchString(text) }

var invalidMessage = regexp.MustCompile(`^(?:data of event|input of update) "(?:[^"\\]|\\.)*": decode `)
