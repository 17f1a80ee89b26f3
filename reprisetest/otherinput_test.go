//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/reprisetest"
)

type stockChange struct {
	Counts map[string]int
	Note   string
}

var setStock = reprise.NewOrchestrator[stockChange, int]("set-stock")

func stockRegistry(codec reprise.Codec) *reprise.Registry {
	r := reprise.NewRegistry(reprise.WithCodec(codec))
	reprise.Bind(r, setStock, func(*reprise.Orchestration, stockChange) (int, error) { return 0, nil })
	return r
}

func TestStartOnceTellsEntriesOfMapsFromNewFields(t *testing.T) {
	type laterChange struct {
		Counts map[string]int
		Note   string
		Urgent bool
	}
	later, a := reprise.NewOrchestrator[laterChange, int](setStock.Name()), map[string]int{"a": 0}
	underEachCodec(t, func(t *testing.T, codec reprise.Codec) {
		ctx, c, once := t.Context(), reprisetest.Start(t, stockRegistry(codec)).Client(), client.StartOnce("o1")
		_, err := client.Execute(ctx, c, setStock, stockChange{Counts: a}, once)
		wantKinds(t, err, nil)
		for _, other := range []map[string]int{{"b": 0}, {"a": 0, "b": 0}, {}} {
			_, err = client.Run(ctx, c, setStock, stockChange{Counts: other}, once)
			wantKinds(t, err, client.ErrOtherInput)
		}
		_, err = client.Execute(ctx, c, later, laterChange{Counts: a}, once)
		wantKinds(t, err, nil)
		_, err = client.Run(ctx, c, later, laterChange{Counts: a, Urgent: true}, once)
		wantKinds(t, err, client.ErrOtherInput)
	})
}

func TestStartOnceComparesAcrossEncryption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, newKey := envelope.NewKey(), envelope.NewKey()
		codecs := map[string]reprise.Codec{"plain": reprise.JSON}
		for name, text := range map[string]string{
			"decrypts": "encrypt nothing\ndecrypt " + key + "\ndecrypt " + newKey,
			"encrypts": "encrypt " + key + "\ndecrypt " + newKey,
			"rotated":  "encrypt " + newKey + "\ndecrypt " + key,
		} {
			codec, err := encryption.FromText(text)
			wantKinds(t, err, nil)
			codecs[name] = codec
		}
		ctx, node := t.Context(), reprisetest.Start(t, stockRegistry(codecs["decrypts"]))
		clients := map[string]*client.Client{}
		for name, codec := range codecs {
			c, err := client.Dial([]string{client.DefaultAddress}, client.WithCodec(codec),
				client.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) { return node.Dial(ctx) }))
			wantKinds(t, err, nil)
			defer c.Close()
			clients[name] = c
		}
		for first := range clients {
			once := client.StartOnce(history.InstanceID(first))
			_, err := client.Run(ctx, clients[first], setStock, stockChange{Note: "42"}, once)
			wantKinds(t, err, nil)
			for second, c := range clients {
				if _, err := client.Run(ctx, c, setStock, stockChange{Note: "42"}, once); err != nil {
					t.Errorf("%s, then %s with the same input: %v", first, second, err)
				}
				lacksKey := second == "plain" && (first == "encrypts" || first == "rotated")
				if _, err := client.Run(ctx, c, setStock, stockChange{Note: "9900"}, once); !lacksKey && !errors.Is(err, client.ErrOtherInput) {
					t.Errorf("%s, then %s with another input: %v", first, second, err)
				}
			}
		}
	})
}
