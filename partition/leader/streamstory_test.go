package leader

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// The commands of stories about streams. The stream is "s" unless stream= names another.
//
//	write ID#TASK [first=N] [items=A+B… | size=N] [keep=N checkpoint=PROGRESS] [fence=]
//	return ID#TASK [result= | failure= | pending | lost] [data=PROGRESS], and the arguments of write
//	read ID [as=READER] [final] [wait] [cursor=] [run=]: one page. A reader goes on where it was.
//	streams ID
//
// The program "loud:NAME" is NAME, and publishes the number of each episode.
func (s *story) streamCommand(c storyCommand) {
	switch c.Cmd {
	case "write":
		id := s.newestAttempt(c.arg(0), c.opt("fence"))
		s.leader.WriteStreams([]contract.Writes{{Attempt: id, Written: c.written()}}, func(verdicts []contract.WriteVerdict, err error) {
			text := ""
			for _, v := range verdicts {
				text += [...]string{contract.WriteAgain: "again", contract.WriteStored: "stored", contract.WriteUnwanted: "unwanted", contract.WriteFull: "full"}[v]
			}
			s.heard("write of %s: %s %v", describeAttempt(id), text, err)
		})
	case "return":
		r := contract.ActivityResult{
			Attempt: s.newestAttempt(c.arg(0), c.opt("fence")), Node: "n1", Result: c.payload("result"), Progress: c.payload("data"),
			Pending: c.HasArg("pending"), Lost: c.HasArg("lost"), Written: c.written(),
		}
		if f := c.opt("failure"); f != "" {
			r.Failure = &history.Failure{Type: "error", Message: f}
		}
		s.leader.Complete(r, func(err error) { s.heard("result of %s recorded: %v", describeAttempt(r.Attempt), err) })
	case "read":
		s.readStream(c)
	case "streams":
		all, err := s.leader.Streams(c.context(), api.StreamsRequest{Instance: ref(c.arg(0))})
		s.heard("%+v %v", all, err)
	}
}

func (c storyCommand) payload(name string) history.Payload {
	if text := c.opt(name); text != "" {
		return history.Payload(text)
	}
	return nil
}

func (c storyCommand) written() history.Written {
	w := history.StreamWrite{Stream: cmp.Or(c.opt("stream"), "s"), First: int64(c.number("first")), Keep: int64(c.number("keep"))}
	for item := range strings.FieldsFuncSeq(c.opt("items"), func(r rune) bool { return r == '+' }) {
		w.Items = append(w.Items, history.Payload(item))
	}
	if n := c.number("size"); n > 0 {
		w.Items = append(w.Items, make(history.Payload, n))
	}
	if len(w.Items) == 0 && w.Keep == 0 {
		return history.Written{}
	}
	return history.Written{Streams: []history.StreamWrite{w}, Progress: c.payload("checkpoint")}
}

func (s *story) readStream(c storyCommand) {
	name, leader, ctx := c.opt("as"), s.leader, c.context()
	s.mu.Lock()
	last := s.pages[name]
	s.mu.Unlock()
	req := api.StreamRequest{
		Instance: ref(c.arg(0)), Stream: cmp.Or(c.opt("stream"), "s"), FinalOnly: c.HasArg("final"), Wait: c.HasArg("wait"),
		After: cmp.Or(history.StreamCursor(c.opt("cursor")), last.Next), Epoch: last.Epoch, Run: last.Run,
	}
	if c.HasArg("any-run") {
		req.Run = ""
	}
	go func() {
		page, err := leader.ReadStream(ctx, req)
		if err == nil && name != "" {
			s.mu.Lock()
			s.pages[name] = page
			s.mu.Unlock()
		}
		s.heard("%s reads:%s %v", cmp.Or(name, "a new reader"), describePage(page), err)
	}()
}

func describePage(page api.StreamPage) (text string) {
	for _, item := range page.Items {
		if item.Retract {
			text += fmt.Sprintf(" retract(%s %d.%d)", item.Activity, item.Task, item.Index)
		} else {
			text += fmt.Sprintf(" %s(%d.%d)", short(item.Value), item.Task, item.Index)
		}
	}
	if page.More {
		text += " more"
	}
	if page.Ended {
		text += " end"
	}
	return text
}
