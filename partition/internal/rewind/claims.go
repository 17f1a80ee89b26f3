package rewind

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Claims is the rule of a rewind: a run must claim its old effects before it causes new ones. The code claims a
// step by asking for it again with the same input.
//
//   - A new step waits until all steps are claimed.
//   - A step that runs again waits for the earlier ones, and an undone one also for those after its undo.
//   - A step that a later one may have replaced waits for the operator; see overtaken.go.
//   - So does a new step of a child, if a later step above it may have replaced it; see [Claims.MayBeReplaced].
//   - The reply to an update must be claimed, too; see replies.go.
type Claims struct {
	rewind uint64 // tells the marks of this rewind from older ones

	// unclaimed has a bit for each number, counted from base. earlier counts the unclaimed steps of earlier rewinds.
	unclaimed []byte
	base      int32
	earlier   int
	replies   []byte // like unclaimed
	anEarlier int32  // the number of one of the earlier steps, for a plan; it is not stored
	// compresses is set if long sets may be stored in compressed form, which needs [history.RerunLevel].
	compresses bool

	asked   int32 // the highest number of a step that the code wants to run again
	watched int32 // the highest number of such a step that an old timer or message may beat
	wokenAt int32 // the last decision before the code has last got a timer or a message

	followed bool // see [history.ChildPoint]

	// Only release 0.6 sets these. The held decisions up to overtaken need a decision, and doubts counts marks that
	// unclaimed lacks.
	overtaken int32
	doubts    int
}

// ClaimsField stores claims that may be nil.
func ClaimsField(c *pack.Codec, v **Claims) {
	rows.NestedField(c, *v != nil, pack.Count(13, false, *v != nil && len((*v).replies) > 0, *v != nil && (*v).followed), func() {
		cl := rows.OrNew(v)
		pack.Number(c, &cl.rewind)
		cl.setField(c, &cl.unclaimed)
		pack.Number(c, &cl.base)
		pack.Number(c, &cl.earlier)
		number, filter, woken := int32(0), uint64(0), cl.overtaken // of release 0.6
		pack.Number(c, &number)
		pack.Number(c, &woken)
		if pack.Number(c, &cl.overtaken); woken > cl.overtaken {
			cl.overtaken = woken
		}
		pack.Number(c, &cl.asked)
		pack.Number(c, &cl.watched)
		pack.Number(c, &cl.doubts)
		pack.Number(c, &filter)
		pack.Number(c, &cl.wokenAt)
		pack.Number(c, &number)
		cl.setField(c, &cl.replies)
		pack.Texts(c, new([]string)) // of release 0.6
		c.Bool(&cl.followed)
	}, 15, 16)
}

// setField stores a set. Each turn writes it, so a long one is compressed: many steps come from a loop, and the bits of
// their numbers repeat. A zero, with which no set begins, says so.
func (c *Claims) setField(codec *pack.Codec, set *[]byte) {
	stored := *set
	if codec.R == nil && c.compresses && len(stored) > 256 {
		//lint:ignore SA1019 S2 is a part of the format
		stored = append([]byte{0}, s2.Encode(nil, stored)...)
	}
	if pack.Binary(codec, &stored); codec.R == nil {
		return
	}
	if *set = slices.Clone(stored); len(stored) == 0 || stored[0] != 0 {
		return
	}
	size, err := s2.DecodedLen(stored[1:])
	if c.compresses = true; err == nil && size <= rows.MaxBytes {
		*set, err = s2.Decode(nil, stored[1:])
	}
	if err != nil || size > rows.MaxBytes {
		codec.R.Fail("invalid set of unclaimed steps")
	}
}

func (w *Plan) identity() uint64 { return xxhash.Sum64String(string(w.Past.Execution)) | 1 }

// Claims returns what the run must claim; nil if the rule would never hold anything back, unless always is set.
func (w *Plan) Claims(always bool) *Claims {
	c := newClaims(w.identity())
	c.compresses, c.followed = !w.FailuresOnly, w.Followed
	needed, marks := len(w.Held) > 0 || always || w.Followed, slices.Clone(w.earlier)
	for _, s := range w.steps {
		m := w.marks[s.first()]
		marks = append(marks, m)
		if m.Again && slices.ContainsFunc(s, w.IsResumed) {
			c.Ask(m)
		} else if m.Again && !m.IsForgottenUndo() && s.first().Row >= w.Cut && s.first().Row < w.wokenIn {
			c.watched = max(c.watched, s.number())
		}
		if m.Step.Kind == history.StepLocal && m.dormant { // its host asks the leader only while there are claims
			c.watched, needed = never, true
		}
		// When the code has got its news, it may cancel the step again, or ask for a fallback.
		mayLose := w.hasNews && !m.Has(history.RunAgain, w.Guard) || max(s.last().askedRow, s.last().CanceledRow) >= w.Cut
		needed = needed || m.Again && (mayLose || m.KeepsFailure(w.Guard)) && w.reruns(s)
	}
	for _, r := range w.Replies {
		marks = append(marks, r.Mark)
	}
	if c.Recount(marks, w.Guard); !needed && c.AllClaimed() {
		return nil
	}
	return c
}

func newClaims(rewind uint64) *Claims {
	const none = history.NoID
	return &Claims{rewind: rewind, asked: none, watched: none, wokenAt: none, overtaken: none}
}

// Reopen is for a step for which the code asks after its claims were done. It returns new ones if the step is overtaken.
func (m *Mark) Reopen(g *history.Guard) *Claims {
	if !m.NeedsDecision(g) {
		return nil
	}
	return newClaims(m.rewind)
}

// NeedsRecount reports whether release 0.6 has left steps that the code must claim, and that c lacks.
func (c *Claims) NeedsRecount() bool { return c.doubts > 0 }

// Recount sets the unclaimed steps. marks are those of all steps for which the code has not asked yet.
func (c *Claims) Recount(marks []*Mark, g *history.Guard) {
	var numbers, replies []int32
	c.earlier, c.doubts = 0, 0
	for _, m := range marks {
		switch {
		case !m.MustBeClaimed(g):
		case c.Knows(m) && m.isReply():
			replies = append(replies, m.Step.Number)
		case c.Knows(m):
			numbers = append(numbers, m.Step.Number)
		default:
			c.earlier, c.anEarlier = c.earlier+1, m.Step.Number
		}
	}
	if all := slices.Concat(numbers, replies); len(all) > 0 {
		c.base = slices.Min(all)
	}
	c.unclaimed, c.replies = c.setOf(numbers), c.setOf(replies)
}

// setOf returns a big-endian integer with a bit for each number.
func (c *Claims) setOf(numbers []int32) []byte {
	if len(numbers) == 0 {
		return nil
	}
	set := make([]byte, (slices.Max(numbers)-c.base)/8+1)
	for _, n := range numbers {
		set[len(set)-1-int(n-c.base)/8] |= 1 << ((n - c.base) % 8)
	}
	return set
}

// without takes a number out of a set, in place.
func (c *Claims) without(set []byte, n int32) []byte {
	i := len(set) - 1 - int(n-c.base)/8
	if n < c.base || i < 0 {
		return set
	}
	set[i] &^= 1 << ((n - c.base) % 8)
	return bytes.TrimLeft(set, "\x00")
}

// MustBeClaimed reports whether other steps wait for this one.
func (m *Mark) MustBeClaimed(g *history.Guard) bool {
	return m.InForce && !m.Has(history.Ignore, g)
}

// Knows reports whether a mark is from this rewind. Both may be nil.
func (c *Claims) Knows(m *Mark) bool { return c != nil && m != nil && m.rewind == c.rewind }

// AllClaimed reports whether the run may end, or do something new.
func (c *Claims) AllClaimed() bool { return c.StepsClaimed() && len(c.replies) == 0 }

// StepsClaimed is [Claims.AllClaimed] without the replies.
func (c *Claims) StepsClaimed() bool { return len(c.unclaimed) == 0 && c.earlier == 0 }

// Done reports whether the rule will hold no further step back.
func (c *Claims) Done() bool { return c.AllClaimed() && c.asked >= c.watched && !c.followed }

// Clone returns a copy that shares nothing.
func (c Claims) Clone() *Claims {
	c.unclaimed, c.replies = slices.Clone(c.unclaimed), slices.Clone(c.replies)
	return &c
}

// Claim notes that the code has asked for a step.
func (c *Claims) Claim(m *Mark, g *history.Guard) {
	switch {
	case !m.MustBeClaimed(g):
	case !c.Knows(m):
		c.earlier--
	case m.isReply():
		c.replies = c.without(c.replies, m.Step.Number)
	default:
		c.unclaimed = c.without(c.unclaimed, m.Step.Number)
	}
}

// Ask notes that the code wants a step to run.
func (c *Claims) Ask(m *Mark) {
	if c.Knows(m) {
		c.asked = max(c.asked, m.Step.Number)
	}
}

// Wake notes that the code gets a timer or a message. last is its last decision so far.
func (c *Claims) Wake(last int32) { c.wokenAt = last }

// Awaited returns the number of an unclaimed step or reply for which a step must wait, or nil.
func (c *Claims) Awaited(m *Mark, g *history.Guard) *int32 {
	if m.Again && m.Has(history.RunAgain, g) {
		return nil
	}
	step := c.firstIn(c.unclaimed, c.base)
	if step != nil && c.Knows(m) && *step >= m.Step.Number {
		step = c.firstIn(c.unclaimed, m.after)
	}
	switch reply := c.firstIn(c.replies, c.base); {
	case step != nil:
		return step
	case c.earlier > 0 && !m.passesEarlier():
		return new(c.anEarlier)
	case reply != nil && (!m.Again || !c.Knows(m) || *reply < m.Step.Number):
		return reply
	}
	return nil
}

// firstIn returns the lowest number in a set that is not below from, or nil.
func (c *Claims) firstIn(set []byte, from int32) *int32 {
	for bit := max(int(from)-int(c.base), 0); bit/8 < len(set); bit += 8 - bit%8 {
		if rest := set[len(set)-1-bit/8] >> (bit % 8); rest != 0 {
			return new(c.base + int32(bit+bits.TrailingZeros8(rest)))
		}
	}
	return nil
}
