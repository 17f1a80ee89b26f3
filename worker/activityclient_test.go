//go:build long

package worker_test

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
)

// boxed is a codec that cannot read plain JSON texts.
type boxed struct{}

func (boxed) Encode(v any) ([]byte, error) { return json.Marshal([]any{v}) }

func (boxed) Decode(data []byte, v any) error {
	return json.Unmarshal(data, &[]any{v})
}

func TestTheClientOfAnActivityHasTheCodecOfTheRegistry(t *testing.T) {
	outer, ask := reprise.NewOrchestrator[string, string]("outer"), reprise.NewActivity[string, string]("ask")
	r := greetings(reprise.WithCodec(boxed{}))
	reprise.Bind(r, outer, func(o *reprise.Orchestration, who string) (string, error) { return ask.Call(o, who) })
	reprise.Bind(r, ask, func(ctx context.Context, who string) (string, error) {
		return client.Execute(ctx, client.From(ctx), greet, who)
	})
	plain := dial(t, startNode(t, cluster.Config{}).APIAddr())
	start(t, plain, r)
	if got, err := client.Execute(t.Context(), plain.UsingCodec(boxed{}), outer, "ada"); got != "hello ada" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
