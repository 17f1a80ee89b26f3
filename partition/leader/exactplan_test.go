package leader

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// scenario decides everything about a run of the exact simulation.
type scenario struct {
	seed   uint64
	limits Limits
	room   int // for attempts, on all nodes
	plan   []planStep
	bug    exactBug
	traced bool
}

// planStep is a client or a fault. It needs no other step, so any part of a plan is a plan.
type planStep struct {
	at   time.Duration
	text string
	do   func(*world)
}

func newScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 0))
	oneOf := func(all ...int) int { return all[rng.IntN(len(all))] }
	s := scenario{seed: seed, room: oneOf(2, 100), limits: Limits{
		InFlight: oneOf(0, 2, 4), EntryBytes: oneOf(0, 500), Instances: oneOf(0, 2), Timers: oneOf(0, 2),
		Attempts: oneOf(0, 2), Episodes: oneOf(0, 2), Runnable: oneOf(0, 4), LaneMessages: oneOf(0, 4),
	}}
	span := oneOf(100, 400, 1000)
	for i := range 24 {
		id, kind := fmt.Sprintf("i%02d", i), exactClients[rng.IntN(len(exactClients))]
		s.plan = append(s.plan, planStep{millisBelow(rng, span), "the client of " + id + " " + kind.text, func(w *world) {
			c := &exactClient{w: w, id: id}
			w.clients = append(w.clients, c)
			kind.script(c)
			c.next()
		}})
	}
	for range 12 {
		s.plan = append(s.plan, newFault(rng, millisBelow(rng, span+300))...)
	}
	slices.SortStableFunc(s.plan, func(a, b planStep) int { return cmp.Compare(a.at, b.at) })
	return s
}

func millisBelow(rng *rand.Rand, n int) time.Duration {
	return time.Duration(rng.IntN(n)) * time.Millisecond
}

func newFault(rng *rand.Rand, at time.Duration) []planStep {
	p, d := 1+rng.Uint32N(exactPartitions), millisBelow(rng, 200)
	keep, linger, skew := rng.IntN(4), millisBelow(rng, 200)*time.Duration(rng.IntN(2)), millisBelow(rng, 4000)-2*time.Second
	stall := planStep{at, fmt.Sprintf("the log of partition %d stalls for %v", p, d), func(w *world) {
		log := w.current[p].log
		log.busyUntil = max(log.busyUntil, w.now+d)
	}}
	text := fmt.Sprintf("partition %d gets a leader whose clock is off by %v; the old one runs on for %v, and up to %d of its entries commit", p, skew, linger, keep)
	change := planStep{at + d/2, text, func(w *world) { w.failOver(p, keep, linger, skew) }}
	lossy := planStep{at, fmt.Sprint("the network loses and repeats messages for ", d), func(w *world) { w.lossyUntil = max(w.lossyUntil, w.now+d) }}
	crash := planStep{at, "the nodes lose all attempts", func(w *world) { w.nodes.crash() }}
	all := [][]planStep{{stall}, {change}, {stall, change}, {stall, change}, {lossy}, {crash}}
	return all[rng.IntN(len(all))]
}

const exactCounter = "@counter@all"

var exactClients = []struct {
	text   string
	script func(*exactClient)
}{
	{"runs activities in a row", func(c *exactClient) { c.run("seq:3", "0,1,2") }},
	{"runs activities at once", func(c *exactClient) { c.run("fan:4", "0,1,2,3") }},
	{"runs an activity that fails once", func(c *exactClient) { c.run("retry:3", "x") }},
	{"runs a timer", func(c *exactClient) { c.run("sleep:150ms", "slept") }},
	{"runs children and a grandchild", func(c *exactClient) {
		c.run(fmt.Sprintf("call:%[1]sa/seq:1,%[1]sb/call:%[1]sc/fan:2", c.id), "0,0,1")
	}},
	{"raises events across continue-as-new, and purges", func(c *exactClient) {
		c.w.ledger.purged = append(c.w.ledger.purged, c.id)
		c.start(c.id, "spell").raise("a").raise("b").raise("c").await(history.Completed, "abc").send(c.id, &purgeCommand{})
	}},
	{"lets another instance send events", func(c *exactClient) {
		c.start(c.id, "spell").start(c.id+"a", "dictate:"+c.id).await(history.Completed, "abc")
	}},
	{"signals the counter, for now and for later", func(c *exactClient) {
		c.w.ledger.additions += 2
		c.send(exactCounter, &signalCommand{Operation: "add:1"})
		c.send(exactCounter, &signalCommand{Operation: "add:1", ScheduledTime: exactBegin.Add(c.w.now + 3*time.Second)})
	}},
	{"calls the counter", func(c *exactClient) {
		c.w.ledger.additions++
		c.start(c.id, "operate:"+exactCounter+"/add:1")
	}},
	{"changes two locked entities, and changes them back", func(c *exactClient) {
		a := c.w.draw(c.id, 4)
		c.run(fmt.Sprintf("critical:@acct@%[1]d/add:1,@acct@%[2]d/add:1,@acct@%[1]d/take:1,@acct@%[2]d/take:1", a, (a+1)%4), "1,1,0,0")
	}},
	{"terminates the holder of two locks", func(c *exactClient) {
		c.start(c.id, "hog").then("pauses", func() { c.w.after(10*c.w.delay(c.id), c.next) })
		c.send(c.id, &terminateCommand{}).await(history.Terminated, "")
	}},
	{"suspends and resumes", func(c *exactClient) {
		c.start(c.id, "haste:4").send(c.id, &suspendCommand{}).send(c.id, &resumeCommand{}).await(history.Completed, "0,1,2,3")
	}},
	{"suspends and resumes a family", func(c *exactClient) {
		c.start(c.id, "call:"+c.id+"-child/haste:4").send(c.id, &suspendCommand{Recurse: true}).then("pauses", func() { c.w.after(10*c.w.delay(c.id), c.next) })
		c.send(c.id, &resumeCommand{}).await(history.Completed, "0,1,2,3")
	}},
	{"purges an instance", func(c *exactClient) {
		c.w.ledger.purged = append(c.w.ledger.purged, c.id)
		c.run("seq:1", "0").send(c.id, &purgeCommand{})
	}},
	{"runs in a queue with one place", func(c *exactClient) { c.queue("seq:2").await(history.Completed, "0,1") }},
	{"gives its place in the queue up, and gets it back", func(c *exactClient) { c.queue("aside").raise("a").await(history.Completed, "back") }},
	{"terminates a run in the queue", func(c *exactClient) { c.queue("spell").send(c.id, &terminateCommand{}).await(history.Terminated, "") }},
	{"reads what activities write at once", func(c *exactClient) { c.stream("fan:2", false, "0", "1").await(history.Completed, "0,1") }},
	{"reads what an activity writes that fails once", func(c *exactClient) { c.stream("retry:3", false, "x").await(history.Completed, "x") }},
	{"reads what an activity keeps at heartbeats", func(c *exactClient) { c.stream("retry:3", true, "x").await(history.Completed, "x") }},
	{"cancels an activity, and waits for its outcome", func(c *exactClient) { c.cancelActivity("attempts-3") }},
	{"rewinds a failed instance", func(c *exactClient) {
		c.w.ledger.rewound = append(c.w.ledger.rewound, c.id)
		again := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: "broken"}}}
		c.start(c.id, "stumble").await(history.Failed, "").send(c.id, &rewindCommand{Guard: again}).await(history.Completed, "a")
	}},
}

// queue starts a run in the one queue. If a place is lost, the other runs never end.
func (c *exactClient) queue(program string) *exactClient {
	return c.send(c.id, &startCommand{StartRequest: api.StartRequest{Instance: ref(c.id), Name: program, Execution: firstExecution(c.id), Queue: queueOf("q.k.1")}})
}

func init() {
	maps.Copy(programs, map[string]program{"spell": spell, "dictate": dictate, "hog": hog, "stumble": stumble})
}

// spell returns the data of three events. It continues as new after each.
func spell(s *seen, _ string) []history.Body {
	if s.awaits = len(s.raised) == 0; s.awaits {
		return nil
	}
	s.took = 1
	word := string(s.input) + s.raised[0]
	if len(word) == 3 {
		return []history.Body{done(word)}
	}
	return []history.Body{&history.ExecutionCompleted{Status: history.ContinuedAsNew, Result: history.Payload(word)}}
}

// dictate sends three events.
func dictate(_ *seen, to string) (want []history.Body) {
	for _, letter := range []byte("abc") {
		want = append(want, &history.EventSent{Instance: history.InstanceID(to), Name: "go", Input: history.Payload{letter}})
	}
	return append(want, done(""))
}

// hog never leaves its critical section.
func hog(s *seen, _ string) []history.Body {
	s.awaits = true
	return []history.Body{&history.EntityLockRequested{LockSet: []history.InstanceID{"@acct@0", "@acct@2"}}}
}

// stumble runs two activities in a row, and ends as the first one did.
func stumble(s *seen, _ string) []history.Body {
	want := []history.Body{&history.TaskScheduled{Name: "broken", Input: history.Payload("a")}}
	if s.ended[0] == nil {
		return want
	}
	want = append(want, &history.TaskScheduled{Name: "step", Input: history.Payload("b")})
	if s.ended[1] == nil {
		return want
	}
	result, failed := outcomeOf(s.ended[0])
	return append(want, cmp.Or(failed, done(result)))
}
