package rewind

import (
	"math/big"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Claims is the rule of a rewind: a run must claim its old effects before it causes new ones. The code claims a
// step by asking for it again with the same input.
//
//   - A new step waits until all steps are claimed.
//   - A failed step waits for those that have followed the first failure, and an undone one for those after its undo.
//     If the code asks for these while the step is still open, they cannot be its fallback.
//   - That proves nothing if a timer or a message has woken the code in between, or if the code may have stopped
//     wanting that step. Then the step is overtaken, and only the operator can let it run. A failed step therefore
//     also waits until the steps that would overtake it are claimed.
//   - A new step may be such a step with another input, if it has its name. So it is overtaken if the code goes on to
//     other steps while it is held. And it may be the fallback of one, which it then overtakes.
//   - The reply to an update must be claimed, too; see replies.go.
type Claims struct {
	rewind uint64 // tells the marks of this rewind from older ones

	// unclaimed has a bit for each number, counted from base. earlier counts the unclaimed steps of earlier rewinds.
	unclaimed []byte
	base      int32
	earlier   int
	// replies is like unclaimed. leading are the names of the steps before the last reply. A new step with such a name
	// may be an undo, or an old step with another input, and the reply may need it.
	replies []byte
	leading []string

	reached int32 // the highest number of a step in force of which the code knows
	asked   int32 // the highest number of a step that it wants to run again
	watched int32 // the highest number of a step that may be overtaken
	// A new message has come when the decisions up to wokenAt were held. Those up to overtaken have seen a claim since.
	wokenAt, overtaken int32

	// doubts counts the doubtful steps, and doubtful is a Bloom filter of their names.
	doubts   int
	doubtful uint64
	// left is the last decision after which the code has asked for an old step, or in a later turn for a new one.
	// leftForNew counts only the new ones.
	left, leftForNew int32
	// before is the last decision of earlier turns, and newest the last that may be held. They are not stored.
	before, newest int32
}

// ClaimsField stores claims that may be nil.
func ClaimsField(c *pack.Codec, v **Claims) {
	rows.NestedField(c, *v != nil, pack.Count(13, false, *v != nil && len((*v).replies)+len((*v).leading) > 0), func() {
		cl := rows.OrNew(v)
		pack.Number(c, &cl.rewind)
		pack.Binary(c, &cl.unclaimed)
		pack.Number(c, &cl.base)
		pack.Number(c, &cl.earlier)
		pack.Number(c, &cl.reached)
		pack.Number(c, &cl.wokenAt)
		pack.Number(c, &cl.overtaken)
		pack.Number(c, &cl.asked)
		pack.Number(c, &cl.watched)
		pack.Number(c, &cl.doubts)
		pack.Number(c, &cl.doubtful)
		pack.Number(c, &cl.left)
		pack.Number(c, &cl.leftForNew)
		pack.Binary(c, &cl.replies)
		pack.Texts(c, &cl.leading)
	}, 15)
}

func (w *Plan) identity() uint64 { return xxhash.Sum64String(string(w.Past.Execution)) | 1 }

// Claims returns what the run must claim; nil if the rule would never hold anything back.
func (w *Plan) Claims() *Claims {
	c := newClaims(w.identity())
	needed, marks := len(w.Held) > 0, slices.Clone(w.earlier)
	for _, s := range w.steps {
		m := w.marks[s.first()]
		if marks = append(marks, m); s.first().Row < w.Cut && s.mayHaveActed() {
			c.reached = s.number()
		}
		if m.Again && slices.ContainsFunc(s, w.IsResumed) {
			c.Ask(m)
		} else if m.Again && m.woken != never && s.first().Row >= w.Cut {
			c.watched = max(c.watched, s.number())
		}
		if m.doubtful {
			c.doubts, c.doubtful, needed = c.doubts+1, c.doubtful|m.nameBits(), true
		}
		if m.Step.Kind == history.StepLocal && m.woken != never && (m.dormant || w.reruns(s)) { // its host asks the leader only while there are claims
			c.watched, needed = never, true
		}
		// The code may cancel it again, when it gets the result that has won the race.
		mayLose := m.woken != never || max(s.last().askedRow, s.last().CanceledRow) >= w.Cut
		needed = needed || m.Again && (mayLose || m.KeepsFailure(w.Guard)) && w.reruns(s)
	}
	for _, r := range w.Replies {
		marks = append(marks, r.Mark)
	}
	c.leading = w.leadingNames()
	if len(w.Held) > 0 { // their marks have the numbers of another history
		c.reached = never - 1
	}
	if c.Recount(marks, w.Guard); !needed && c.AllClaimed() {
		return nil
	}
	return c
}

func newClaims(rewind uint64) *Claims {
	const none = history.NoID
	return &Claims{rewind: rewind, reached: none, asked: none, watched: none, wokenAt: none, overtaken: none,
		before: none, newest: none, left: none, leftForNew: none}
}

func (m *Mark) nameBits() uint64 {
	h := xxhash.Sum64String(m.Step.Name)
	return 1<<(h%64) | 1<<(h>>8%64) | 1<<(h>>16%64)
}

// Reopen is for a step for which the code asks after its claims were done. It returns new ones if the step is overtaken.
func (m *Mark) Reopen(g *history.Guard) *Claims {
	if !m.dormant || m.Has(history.RunAgain, g) {
		return nil
	}
	return newClaims(m.rewind)
}

// Recount sets the unclaimed steps. marks are those of all steps for which the code has not asked yet.
func (c *Claims) Recount(marks []*Mark, g *history.Guard) {
	var numbers, replies []int32
	c.earlier = 0
	for _, m := range marks {
		switch {
		case !m.MustBeClaimed(g):
		case c.Knows(m) && m.isReply():
			replies = append(replies, m.Step.Number)
		case c.Knows(m):
			numbers = append(numbers, m.Step.Number)
		default:
			c.earlier++
		}
	}
	if all := slices.Concat(numbers, replies); len(all) > 0 {
		c.base = slices.Min(all)
	}
	c.unclaimed, c.replies = c.withBits(nil, 1, numbers...), c.withBits(nil, 1, replies...)
}

// withBits returns a copy of a set in which the bits for some numbers have a value.
func (c *Claims) withBits(set []byte, value uint, numbers ...int32) []byte {
	bits := new(big.Int).SetBytes(set)
	for _, n := range numbers {
		bits.SetBit(bits, int(n-c.base), value)
	}
	if bits.Sign() == 0 {
		return nil
	}
	return bits.Bytes()
}

// MustBeClaimed reports whether other steps wait for this one.
func (m *Mark) MustBeClaimed(g *history.Guard) bool {
	return m.InForce && !m.Has(history.Ignore, g)
}

// Knows reports whether a mark is from this rewind. Both may be nil.
func (c *Claims) Knows(m *Mark) bool { return c != nil && m != nil && m.rewind == c.rewind }

// AllClaimed reports whether the run may end, or do something new.
func (c *Claims) AllClaimed() bool { return c.StepsClaimed() && !c.OwesReplies() }

// StepsClaimed is [Claims.AllClaimed] without the replies.
func (c *Claims) StepsClaimed() bool { return len(c.unclaimed) == 0 && c.earlier == 0 }

// Done reports whether the rule will hold no further step back.
func (c *Claims) Done() bool { return c.AllClaimed() && c.asked >= c.watched && c.doubts == 0 }

// Claim notes that the code has asked for a step. Earlier copies of c stay as they are.
func (c *Claims) Claim(m *Mark, g *history.Guard) {
	if c.recognize(m); !m.InForce {
		return
	}
	number := int32(never - 1)
	if c.Knows(m) {
		number = m.Step.Number
	}
	set := &c.replies
	if !m.isReply() {
		set, c.reached, c.overtaken, c.left = &c.unclaimed, max(c.reached, number), c.wokenAt, c.newest
	}
	switch {
	case !m.MustBeClaimed(g):
	case c.Knows(m):
		*set = c.withBits(*set, 0, number)
	default:
		c.earlier--
	}
}

// Ask notes that the code wants a step to run. A fallback that has failed, too, must not run beside its first choice.
func (c *Claims) Ask(m *Mark) {
	if c.Knows(m) {
		c.asked = max(c.asked, m.Step.Number)
	}
	if c.recognize(m); m != nil && m.Again {
		c.left = c.newest
	} else if m != nil {
		c.left, c.leftForNew = max(c.left, c.before), c.before
	}
}

// recognize ends the doubt about a step for which the code asks.
func (c *Claims) recognize(m *Mark) {
	if c.Knows(m) && m.doubtful {
		c.doubts, m.doubtful = c.doubts-1, false
	}
}

// Hold is [Claims.Ask] for a decision that is held.
func (c *Claims) Hold(m *Mark, id int32) {
	c.Ask(m)
	c.newest = max(c.newest, id)
}

// BeginTurn must be called before the claims and requests of a turn. last is the last decision so far.
func (c *Claims) BeginTurn(last int32) { c.before, c.newest = last, last }

// Wake notes that the code gets a message that it did not have before the rewind. last is its last decision so far.
func (c *Claims) Wake(last int32) { c.wokenAt = last }

// IsOvertaken reports whether the code may have replaced a held step, although it still asks for it. id is
// the decision that does, and asksForMore says that the code asks for a new step, too.
func (c *Claims) IsOvertaken(m *Mark, id int32, asksForMore bool, g *history.Guard) bool {
	if !m.Again {
		doubtful := c.doubts > 0 && m.nameBits()&^c.doubtful == 0
		return doubtful && id <= c.left && m.Step.Kind != history.StepMessage && c.StepsClaimed() && !m.Has(history.RunAgain, g)
	}
	followed := m.woken <= c.asked || m.woken != never && id <= c.leftForNew
	passed := m.dormant || m.woken <= c.reached || followed && m.Step.Before != history.WasUndone
	return !m.Has(history.RunAgain, g) && (passed || id <= c.overtaken || m.reordered && asksForMore)
}

// Holds reports whether a step must wait for unclaimed ones.
func (c *Claims) Holds(m *Mark, g *history.Guard) bool {
	switch {
	case m.Again && m.Has(history.RunAgain, g):
		return false
	case c.awaitsReply(m):
		return true
	case c.StepsClaimed():
		return false
	case c.earlier > 0 || !c.Knows(m):
		return true
	}
	last := c.base + int32(8*len(c.unclaimed)-bits.LeadingZeros8(c.unclaimed[0])) - 1
	return last >= m.after
}
