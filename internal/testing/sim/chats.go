//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// A chat is a random orchestration that writes to streams. Each of its activities is a part, and writes words.
var (
	chatter = reprise.NewOrchestrator[chat, reprise.None]("sim.chat")
	speak   = reprise.NewActivity[part, reply]("sim.speak")
	// speakLocally has the same function.
	speakLocally = reprise.NewActivity[part, reply]("sim.speak.local", reprise.Local(), reprise.Timeout(stallTimeout))

	plainWords = reprise.NewStream[word]("plain")
	keptWords  = reprise.NewStream[word]("kept").KeepAtHeartbeats()
)

// chat is the input of a chat. Continue-as-new deletes the history, so the input says what has happened before.
type chat struct {
	Seed      uint64
	Round     int // how often it has continued as new
	Published int
	// Replies are the outcomes that the code has seen, by part. That of a failure is the zero value.
	Replies map[int]reply `json:",omitempty"`

	unclear map[int]bool // for the checker: the history has the reply, but the code may not have got it
}

// word is an item of a stream.
type word struct {
	// Part is 0 for what the orchestrator publishes.
	Part int
	// Attempt has written the word. The orchestrator names the attempt whose reply it has just seen, or 0.
	Attempt int
	// N counts from 0: in plainWords for each attempt, in keptWords for each part.
	N int
}

// part is the input of an activity.
type part struct {
	Number int // 100 times the round, and from 1 in it
	Words  int
	Gap    time.Duration // before each word
	// Every is the number of words from one heartbeat to the next. 0: there is none, and nothing goes to keptWords.
	Every int
	// The first Fails attempts fail after half of their words. With Stalls, they first wait for their timeout.
	Fails  int
	Stalls bool
	Deaf   bool // it ignores its context, and succeeds with what it could write
	Once   bool // only its first attempt writes

	Published int    // by the orchestrator, before it started the part
	NotesSeed uint64 // 0: it has no notes
	Notes     string
}

// reply is the result of an activity. It says what the streams must have of the part.
type reply struct {
	Part    int
	Attempt int   // 0: no attempt has succeeded
	Plain   int   // how many words the attempt has written to plainWords
	Kept    []int // the attempts that have written the words in keptWords
}

// notes returns a large text. With a higher step it has more lines, has lost its oldest ones, and has other ends.
func notes(seed uint64, step int) string {
	if seed == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintln(&b, "step", step)
	for line := step / 4; line < 8+2*step; line++ {
		rng := rand.New(rand.NewPCG(seed, uint64(line)))
		for range 20 + rng.IntN(40) {
			fmt.Fprintf(&b, "%x ", rng.Uint64())
		}
	}
	fmt.Fprintln(&b, "end of step", step)
	return b.String()
}

// stallTimeout is the timeout of attempts that stall.
const stallTimeout = 4 * time.Second

// randomPart returns a part, and the activity and options to start it with.
func randomPart(rng *rand.Rand) (part, reprise.Activity[part, reply], []reprise.ActivityOption) {
	p := part{Words: 1 + rng.IntN(6), Gap: time.Duration(rng.IntN(300)) * time.Millisecond, Deaf: rng.IntN(6) == 0, Once: rng.IntN(8) == 0}
	if rng.IntN(2) == 0 {
		p.Fails = 1 + rng.IntN(3)
	}
	options := []reprise.ActivityOption{reprise.Retry(3, 100*time.Millisecond)}
	if rng.IntN(4) == 0 {
		options[0] = reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return 50 * time.Millisecond, c.Attempt < 3 })
	}
	if rng.IntN(2) == 0 {
		p.Every = 1 + rng.IntN(3)
	}
	switch rng.IntN(8) {
	case 0:
		p.Gap, p.Every = p.Gap/20, 0
		return p, speakLocally, options
	case 1:
		p.Stalls = true
		options = append(options, reprise.Timeout(stallTimeout))
	case 2:
		p.Stalls = true
		options = append(options, reprise.HeartbeatTimeout(stallTimeout))
	case 3:
		options = append(options, reprise.AtMostOnce())
	case 4, 5:
		p.Gap *= 10 // so that a fault meets it
	}
	return p, speak, options
}

func runChat(o *reprise.Orchestration, c chat) (none reprise.None, err error) {
	rng := rand.New(rand.NewPCG(c.Seed, uint64(c.Round)))
	publish := func(attempt int) {
		err = errors.Join(err, plainWords.Publish(o, word{Attempt: attempt, N: c.Published}))
		c.Published++
		err = errors.Join(err, o.SetCustomStatus(c.Published), o.Canceled())
	}
	if c.Replies == nil {
		c.Replies = map[int]reply{}
	}
	publish(0)
	for step := rng.IntN(3); step < 3 && err == nil; step++ {
		first := 100*c.Round + 10*step + 1
		futures := make([]reprise.Future[reply], 1+rng.IntN(2))
		for i := range futures {
			p, activity, options := randomPart(rng)
			p.Number, p.Published = first+i, c.Published
			if c.Seed%5 == 0 {
				p.NotesSeed, p.Notes = c.Seed, notes(c.Seed, c.Published)
			}
			futures[i] = activity.Start(o, p, options...)
		}
		for i, f := range futures {
			var r reply
			switch rng.IntN(8) {
			case 0: // nobody waits for it
			case 1:
				r, _ = reprise.WithTimeout(o, time.Duration(rng.IntN(1500))*time.Millisecond, f) //reprisevet:ignore it goes on also after a cancellation
			default:
				if r, _ = f.Await(o); o.Canceled() == nil {
					c.Replies[first+i] = r
				}
			}
			if r.Attempt != 0 {
				c.Replies[first+i] = r
			}
			publish(r.Attempt)
		}
	}
	if err == nil && c.Round < 3 && rng.IntN(3) == 0 {
		c.Round++
		err = chatter.ContinueAsNew(o, c)
	}
	return none, err
}

// transcript knows what the attempts of all parts did. It is outside the cluster, and safe for concurrent use.
type transcript struct {
	mu       sync.Mutex // guards the fields below, and what they point to
	attempts int
	parts    map[history.InstanceID]map[int]*spoken
	damaged  map[history.InstanceID]int // a part that got wrong notes
}

// spoken is what the attempts of one part did.
type spoken struct {
	published int // see part.Published
	attempts  int
	replies   []reply // that attempts have returned
	beats     [][]int // the progress of all heartbeats; see reply.Kept
	given     []int   // the longest progress that an attempt has got
}

func newTranscript() *transcript {
	return &transcript{parts: map[history.InstanceID]map[int]*spoken{}, damaged: map[history.InstanceID]int{}}
}

func (t *transcript) bind(r *reprise.Registry) {
	reprise.Bind(r, chatter, runChat)
	reprise.Bind(r, speak, t.speak)
	reprise.Bind(r, speakLocally, t.speak)
}

// begin notes an attempt. It returns its number among all attempts, and among those of its part.
func (t *transcript) begin(id history.InstanceID, p part, given []int) (s *spoken, attempt, ofPart int) {
	intact := p.Notes == notes(p.NotesSeed, p.Published)
	t.mu.Lock()
	defer t.mu.Unlock()
	if !intact {
		t.damaged[id] = p.Number
	}
	if t.parts[id] == nil {
		t.parts[id] = map[int]*spoken{}
	}
	if s = t.parts[id][p.Number]; s == nil {
		s = &spoken{published: p.Published}
		t.parts[id][p.Number] = s
	}
	if len(given) > len(s.given) {
		s.given = given
	}
	t.attempts++
	s.attempts++
	return s, t.attempts, s.attempts
}

// speak is the function of the activity.
func (t *transcript) speak(ctx context.Context, p part) (reply, error) {
	given, err := reprise.Progress[[]int](ctx)
	if err != nil {
		return reply{}, err
	}
	s, attempt, ofPart := t.begin(reprise.Attempt(ctx).Instance, p, given)
	r := reply{Part: p.Number, Attempt: attempt, Kept: slices.Clone(given)}
	waits := ctx
	if p.Deaf {
		waits = context.Background()
	}
	end, fails := p.Words, ofPart <= p.Fails
	if p.Once && ofPart > 1 {
		end = 0
	} else if fails {
		end = (len(given) + p.Words + 1) / 2
	}
	for n := len(given); n < end && err == nil; n++ {
		if p.Every > 0 && n%p.Every == 0 {
			t.mu.Lock()
			s.beats = append(s.beats, slices.Clone(r.Kept))
			t.mu.Unlock()
			if err = reprise.Heartbeat(ctx, r.Kept); err != nil {
				break
			}
		}
		pause(waits, p.Gap)
		err = r.write(ctx, p)
	}
	if fails && p.Stalls {
		pause(waits, stallTimeout+time.Second)
	} else if fails {
		return reply{}, errFlaky
	}
	if err = errors.Join(err, context.Cause(ctx)); err != nil && !p.Deaf {
		return reply{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s.replies = append(s.replies, r)
	return r, nil
}

// write writes the next word to the streams of a part, and adds it to the reply.
func (r *reply) write(ctx context.Context, p part) error {
	if err := plainWords.Write(ctx, word{p.Number, r.Attempt, r.Plain}); err != nil {
		return err
	}
	if r.Plain++; p.Every == 0 {
		return nil
	}
	if err := keptWords.Write(ctx, word{p.Number, r.Attempt, len(r.Kept)}); err != nil {
		return err
	}
	r.Kept = append(r.Kept, r.Attempt)
	return nil
}
