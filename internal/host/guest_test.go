package host

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
)

func TestOnlyTheNewestHeartbeatWaits(t *testing.T) {
	talk := newGuest(nil, io.Discard).open(0)
	for _, f := range []frame{
		{Op: "heartbeat", body: json.RawMessage("1")}, {Op: "heartbeat", body: json.RawMessage("2")}, {Op: "heartbeat"},
		{Op: "write"}, {Op: "heartbeat", body: json.RawMessage("3")},
	} {
		talk.deliver(f)
	}
	var got []string
	for _, f := range talk.take() {
		got = append(got, f.Op+string(f.body))
	}
	if want := "heartbeat2 write heartbeat3"; strings.Join(got, " ") != want {
		t.Errorf("got %q; want %s", got, want)
	}
}

func TestAFullInboxHoldsTheGuestBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		talk := newGuest(nil, io.Discard).open(0)
		go func() {
			for range 3 {
				talk.deliver(frame{Op: "write", bytes: maxInboxBytes})
			}
		}()
		for _, want := range []int{2, 1} {
			if synctest.Wait(); len(talk.take()) != want {
				t.Errorf("the inbox did not have %d frames", want)
			}
		}
	})
}

func TestAFieldOfTheWrongTypeIsABugOfTheCode(t *testing.T) {
	var frames []byte
	for _, header := range []string{`{"op":"map","limit":1.5,"to":1,"at":"app.ts:7"}`, `{"op":"idle","to":1}`} {
		frames = append(binary.LittleEndian.AppendUint64(frames, uint64(len(header))), header...)
	}
	g := newGuest(bytes.NewReader(frames), io.Discard)
	talk := g.open(0)
	g.route(func(f frame) { t.Fatalf("%s has found no talk", f.Op) })
	_, idle := talk.exchange(frame{Op: "run"})
	if f := idle.Err; f == nil || !f.Bug || idle.At != "app.ts:7" || !strings.HasPrefix(f.Message, `map: "limit" must be a whole number`) {
		t.Errorf("got %+v at %s", f, idle.At)
	}
}

type endlessBytes struct{}

func (endlessBytes) Read(p []byte) (int, error) { return len(p), nil }

func TestAHugeBodyIsOnlyTooLarge(t *testing.T) {
	const header, size = `{"op":"return"}`, maxPartBytes + 1
	start := append(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, uint32(len(header))), size), header...)
	in := bufio.NewReader(io.MultiReader(bytes.NewReader(start), io.LimitReader(endlessBytes{}, size)))
	f, err := readFrame(in)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := reprise.EncodePayload(reprise.JSON, "output", valueOfBody(f.body)); !errors.Is(err, reprise.ErrTooLarge) || !strings.Contains(err.Error(), fmt.Sprint(size, " bytes")) {
		t.Errorf("got %v", err)
	}
	if _, err := readFrame(in); err != io.EOF {
		t.Errorf("after the frame: %v", err)
	}
}

type watchedWorker struct{ calls chan string }

func (w watchedWorker) Pause()      { w.calls <- "pause" }
func (w watchedWorker) Disconnect() { w.calls <- "disconnect" }
func (w watchedWorker) Resume()     { w.calls <- "resume" }

func TestABlockedGuestIsPausedAndThenDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, pongs := watchedWorker{make(chan string)}, make(chan struct{})
		d := &watchdog{worker: w, log: slog.New(slog.DiscardHandler), ping: func() {}, pongs: pongs}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go d.run(ctx)
		began := time.Now()
		expect := func(call string, after time.Duration, blocked bool) {
			t.Helper()
			if got := <-w.calls; got != call || time.Since(began) != after || (d.blocked() != nil) != blocked {
				t.Errorf("got %s after %v, and %v; want %s after %v", got, time.Since(began), d.blocked(), call, after)
			}
		}
		expect("pause", 6*time.Second, true)
		expect("disconnect", 121*time.Second, true)
		pongs <- struct{}{}
		expect("resume", 121*time.Second, false)
	})
}
