package history

import "strings"

// IsUnencodedOutput reports whether the function of an activity has succeeded, but its output could not be encoded. The
// activity then waits for an operator. An output that is too large has exceeded a limit, and fails it.
func (f *Failure) IsUnencodedOutput() bool {
	return f.NonRetriable && f.lostOutput() && TellsOfUnencodedOutput(f.Type+": "+f.Message) &&
		f.each(func(one *Failure) bool { return one.Code != "reprise.too_large" })
}

// TellsOfUnencodedOutput is [Failure.IsUnencodedOutput] for the [Cause].LastFailure of an activity that awaits a repair.
func TellsOfUnencodedOutput(lastFailure string) bool {
	return strings.HasPrefix(lastFailure, `*reprise.PayloadError: output of activity "`) && strings.Contains(lastFailure, `": encode `)
}
