package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// exactClient does one thing after the other with its instance. Its methods add to this script. Each action
// calls next when it is done.
type exactClient struct {
	w      *world
	id     string
	ahead  time.Duration // of its clock
	script []func()
	begun  int
	doing  string // empty: it is done
}

func (c *exactClient) then(what string, action func()) *exactClient {
	c.script = append(c.script, func() { c.doing = what; action() })
	return c
}

func (c *exactClient) next() {
	if c.doing = ""; c.begun < len(c.script) {
		c.begun++
		c.script[c.begun-1]()
	}
}

// send repeats a request with the same identity until it is acknowledged.
func (c *exactClient) send(to string, cmd command) *exactClient {
	return c.then(fmt.Sprintf("sends %T to %s", cmd, to), func() { c.try(c.newRequest(to, cmd), c.begun) })
}

func (c *exactClient) newRequest(to string, cmd command) *request {
	return &request{instance: ref(to), command: cmd, identity: api.RequestIdentity{ID: fmt.Sprint(c.id[1:], "/", c.begun), Sent: exactBegin.Add(c.w.now + c.ahead)}}
}

func (c *exactClient) try(q *request, action int) {
	w, sent := c.w, *q
	waits := func() bool { return c.begun == action && c.doing != "" }
	w.after(exactTimeout, func() {
		if waits() {
			w.note("outcome unknown", "%s", q.identity.ID)
			c.try(q, action)
		}
	})
	w.transmit(c.id, func() {
		w.route(c.id, exactAddress(q.instance.ID).Partition).ask(sent, func(err error) {
			switch {
			case !waits(), errors.Is(err, api.ErrNotLeading), errors.Is(err, api.ErrOverloaded):
			case errors.Is(err, api.ErrRequestExpired): // after a purge; see [api.AnswerGrace]
				if q.identity == sent.identity {
					q.identity.Sent = exactBegin.Add(w.now + c.ahead)
				}
			default:
				w.require(err == nil, "requests succeed", "the client of %s %s: %v", c.id, c.doing, err)
				w.checkAcknowledged(sent)
				w.transmit(c.id, func() {
					if waits() {
						c.next()
					}
				})
			}
		})
	})
}

func firstExecution(id string) history.ExecutionID { return history.ExecutionID("x" + id) }

func (c *exactClient) start(id, program string) *exactClient {
	return c.send(id, &startCommand{StartRequest: api.StartRequest{Instance: ref(id), Name: program, Execution: firstExecution(id)}})
}

func (c *exactClient) raise(data string) *exactClient {
	return c.send(c.id, &raiseCommand{Name: "go", Data: history.Payload(data)})
}

// await reads the status until the instance has ended, and compares it.
func (c *exactClient) await(status history.Status, output string) *exactClient {
	w, addr := c.w, exactAddress(history.InstanceID(c.id))
	var poll func(pause time.Duration)
	poll = func(pause time.Duration) {
		in, err := w.route(c.id, addr.Partition).Status(context.Background(), api.StatusRequest{Instance: ref(c.id), Payloads: true})
		w.note("status", "%s: %v %v", c.id, in.Status, err)
		if !errors.Is(err, api.ErrNotLeading) {
			w.checkRead(addr, in, err)
			if in.Status.Ended() {
				w.checkOutcome(in, status, output)
				c.next()
				return
			}
			c.doing = fmt.Sprint("waits for its instance, which waits for ", in.Waiting)
		}
		w.after(pause, func() { poll(2 * pause) })
	}
	return c.then("waits for its instance", func() { poll(5 * time.Millisecond) })
}

func (c *exactClient) run(program, output string) *exactClient {
	return c.start(c.id, program).await(history.Completed, output)
}
