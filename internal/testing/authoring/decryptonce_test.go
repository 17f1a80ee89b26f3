package authoring_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// Each decryption allocates the size of its payload.
func TestAValueIsDecryptedOnce(t *testing.T) {
	const size = 4 << 20
	type letter struct {
		Text string
		Sent time.Time
	}
	readers := map[string]func(reprise.Codec, history.Payload){
		"orchestrator": func(c reprise.Codec, p history.Payload) {
			var seen string
			if _, err := resultAt(8, reading[struct{ Sent time.Time }](&seen, reprise.WithCodec(c)), p); err != nil || seen == "" {
				t.Errorf("the code has seen %q, %v", seen, err)
			}
		},
		"operation": func(c reprise.Codec, p history.Payload) {
			r := reprise.NewRegistry(reprise.WithCodec(c))
			post := reprise.NewOperation[letter, int](reprise.NewEntity[int]("box"), "post")
			reprise.Bind(r, post, func(*reprise.EntityContext, *int, letter) (int, error) { return 0, nil })
			code, _ := r.Entity("box")
			run := code.Begin(reprise.EntityInfo{Entity: "@box@a"}, nil)
			if run.Do("post", history.Trace{}, p); run.Batch().Results[0].Failure != nil {
				t.Error(run.Batch().Results[0].Failure)
			}
		},
	}
	for name, read := range readers {
		cost := func(c reprise.Codec) int {
			p, err := reprise.EncodePayload(c, "letter", letter{Text: strings.Repeat("x", size)})
			if err != nil {
				t.Fatal(err)
			}
			return allocated(func() { read(c, p) })
		}
		if extra := cost(withKey(t)) - cost(reprise.JSON); extra > size*3/2 {
			t.Errorf("%s: encryption allocates %.1f times the payload", name, float64(extra)/size)
		}
	}
}
