//go:build long

package patterns

import (
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

type Prompt struct {
	Step     int
	Messages []string
}

var AskModel = reprise.NewActivity[Prompt, string]("ask-model")

func converse(o *reprise.Orchestration, messages []string) ([]string, error) {
	done := func(messages []string) bool { return len(messages) == 2 }
	for !done(messages) {
		reply, err := AskModel.Call(o, Prompt{Step: len(messages), Messages: messages})
		if err != nil {
			return nil, err
		}
		messages = append(messages, reply)
	}
	return messages, nil
}

func TestConversation(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		exploretest.Effect(x, AskModel, "hm")
		_, ok := exploretest.Execute(x, exploretest.Program(x, converse), nil)
		x.Sequence(ok, "ask-model {0 []}", "ask-model {1 [hm]}")
	})
}
