package workers

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// The TypeScript package of release 0.6 runs a bound activity only with an envelope, which Go programs and hosts do not
// ask for. While its users port their code, both kinds of worker have the same names. So a call of a ported run reaches
// the old package whenever no ported worker is connected, and must not fail for that.

// lacksEnvelope reports whether a failure, which may be nil, is how that package refuses a call before its function.
func lacksEnvelope(f *history.Failure, activity string) bool {
	return f != nil && f.NonRetriable && strings.HasPrefix(f.Message, `activity "`+activity+`" got no envelope: `)
}

// awaitPortedWorker replaces that failure. The attempt does not count, and only Go programs and hosts get the next one
// once one is back.
func awaitPortedWorker(l *link) *history.Failure {
	return &history.Failure{
		Type:    history.FailureNoKey,
		Message: fmt.Sprintf("worker %s has the TypeScript package of release 0.6, which cannot run this call; start a worker with the ported code", l.Name),
	}
}
