package schedule

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// The ID of a run has the name of its schedule, its time, and an end that nobody can take in advance. For the first
// run of a time, that end follows from [State].Seed. So a restored schedule repeats the ID, and with it the keys.
const (
	idTime      = "20060102T150405Z"
	endLetters  = 8
	seedLetters = 26
)

// TimeTag has the scheduled time of a copy under another ID, such as a fork, as in RFC 3339.
const TimeTag = "reprise.scheduled-time"

// NameOf is the inverse of [EntityID]. It returns false for another instance.
func NameOf(entity history.InstanceID) (string, bool) {
	return strings.CutPrefix(string(entity), "@"+EntityName+"@")
}

// TimeOf returns the scheduled time of an orchestration whose parent is a schedule. It is zero if that is not known.
func TimeOf(id history.InstanceID, tags map[string]string) time.Time {
	if t, err := time.Parse(time.RFC3339, tags[TimeTag]); err == nil {
		return t
	}
	if parts := strings.Split(string(id), "-"); len(parts) > 2 {
		if t, err := time.Parse(idTime, parts[len(parts)-2]); err == nil {
			return t
		}
	}
	return time.Time{}
}

// newID returns the instance ID for a run.
func (st *step) newID(r Run) history.InstanceID {
	if !r.counts() && !r.neverRan {
		return st.idFrom(st.Random, r.Time)
	}
	id := st.idFrom(sourceOf(cmp.Or(st.standIn, st.Seed), r.Time.Unix()), r.Time)
	if indexOf(st.Running, id) >= 0 || indexOf(st.Recent, id) >= 0 { // other zone data can give two local times one instant
		return st.idFrom(st.Random, r.Time)
	}
	return id
}

func (st *step) idFrom(from source, t time.Time) history.InstanceID {
	return history.InstanceID(fmt.Sprintf("%s-%s-%s", st.Spec.Name, t.UTC().Format(idTime), letters(from, endLetters)))
}

// makeSeed gives a schedule its seed. One of an earlier release may get it only with its next run, so no backup before
// that run has it. For this step, the random IDs so far stand in. Readers know those, so later steps must not use them.
func (st *step) makeSeed() {
	if st.Seed != "" {
		return
	}
	var ids []string
	for _, r := range slices.Concat(st.Recent, st.Running) {
		if !r.Instance.IsEntity() {
			ids = append(ids, string(r.Instance))
		}
	}
	for _, a := range st.Answers {
		ids = append(ids, a.Request)
	}
	st.Seed, st.standIn = letters(st.Random, seedLetters), strings.Join(ids, "/")
}

type source = interface{ IntN(n int) int }

// hashChain is a source that follows from a secret. Its numbers must not change, or a backup would get other IDs.
type hashChain [sha256.Size]byte

func sourceOf(secret string, n int64) source {
	return new(hashChain(sha256.Sum256(fmt.Appendf(nil, "%s/%d", secret, n))))
}

func (h *hashChain) IntN(n int) int {
	*h = sha256.Sum256(h[:])
	return int(binary.BigEndian.Uint64(h[:]) % uint64(n))
}

func letters(from source, n int) string {
	const all = "abcdefghijklmnopqrstuvwxyz0123456789"
	text := make([]byte, n)
	for i := range text {
		text[i] = all[from.IntN(len(all))]
	}
	return string(text)
}
