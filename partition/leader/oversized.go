package leader

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
)

// Turns are limited before they are recorded; see turnsize.go. If one is too large all the same,
// its entry ends the leadership, and the next leader would meet the same turn. So the node
// remembers the instance, and its next leader parks it.

// OversizedError says that an entry was larger than the log accepts. It ends the leadership.
type OversizedError struct {
	Instance api.InstanceRef // whose turn has the largest part of the entry
	Bytes    int             // size of the entry
	Allowed  int
}

func (e *OversizedError) Error() string {
	return fmt.Sprintf("an entry of %d bytes, most of them from %s, is too large for the log; at most %d are allowed", e.Bytes, e.Instance, e.Allowed)
}

// reason tells people why the instance is parked.
func (e *OversizedError) reason() string {
	return fmt.Sprintf("its last turn made an entry of %d bytes; at most %d are allowed; let the code decide less at a time, and report this as a bug of Reprise", e.Bytes, e.Allowed)
}

// maxOversized is how many instances a node remembers: those that it met last.
const maxOversized = 100

// Oversized returns the [Config.Oversized] of the next leader. given is that of the last leader,
// and err is why it ended. If the size of an entry was not the reason, the result is nil.
// Otherwise it includes the given ones, because the lost entry may have parked their instances.
func Oversized(given []*OversizedError, err error) []*OversizedError {
	var newest *OversizedError
	if !errors.As(err, &newest) {
		return nil
	}
	all := slices.DeleteFunc(slices.Clone(given), func(e *OversizedError) bool { return e.Instance == newest.Instance })
	all = append(all, newest)
	return all[max(len(all)-maxOversized, 0):]
}

func oversizedByInstance(all []*OversizedError) map[api.InstanceRef]*OversizedError {
	byInstance := make(map[api.InstanceRef]*OversizedError, len(all))
	for _, e := range all {
		byInstance[e.Instance] = e
	}
	return byInstance
}

// checkSize returns an [OversizedError] if the log would not accept an entry.
func (b *base) checkSize(e *entry) error {
	if allowed := b.cfg.MaxEntryBytes; allowed > 0 && e.size() > allowed {
		return &OversizedError{Instance: e.largestOf, Bytes: e.size(), Allowed: allowed}
	}
	return nil
}
