package engine

import (
	"maps"

	"github.com/reprise-run/reprise/history"
)

// approval waits for an event without a place.
func (c code) approval(event string) (answer string) {
	c.x.place.WithoutPlace(func() { answer = c.await(c.event(event)) })
	c.say("%s goes on", event)
	return answer
}

func init() {
	maps.Copy(programs, map[string]func(c code) (string, *history.Failure){
		"approval": func(c code) (string, *history.Failure) {
			c.approval("yes")
			return c.call("a"), nil
		},
		"approval-with-place": func(c code) (string, *history.Failure) {
			c.await(c.event("yes"))
			return c.call("a"), nil
		},
		"approval-nested": func(c code) (string, *history.Failure) {
			c.x.place.WithoutPlace(func() {
				c.approval("yes")
				c.approval("sure")
			})
			return "done", nil
		},
		"approval-panics": func(c code) (string, *history.Failure) {
			func() {
				defer func() { c.say("recovered %v", recover()) }()
				c.x.place.WithoutPlace(explode)
			}()
			return c.call("a"), nil
		},
		"two-approvals": func(c code) (string, *history.Failure) {
			left := 2
			for _, event := range []string{"first", "second"} {
				c.Go(func() {
					c.approval(event)
					c.call("after " + event)
					left--
				})
			}
			c.Wait(func() bool { return left == 0 })
			return "done", nil
		},
	})
}
