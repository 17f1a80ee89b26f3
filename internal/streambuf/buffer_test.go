package streambuf

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// running returns a table whose batches arrive on a channel.
func running(t *testing.T) (*Table, chan Batch) {
	table, sent := New(), make(chan Batch, 1000)
	go table.Run(t.Context(), func(all []Batch) {
		for _, b := range all {
			sent <- b
		}
	})
	return table, sent
}

func write(t *testing.T, b *Buffer, item string, keeps bool) {
	t.Helper()
	if err := b.Write(t.Context(), "s", history.Payload(item), keeps); err != nil {
		t.Fatal(err)
	}
}

// Answers get lost before and after the commit. The leader still ends with each item once, and the count of the
// kept items always is what the progress says.
func TestNothingIsLostOrDoubled(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			table, sent := running(t)
			b, random := table.Open(contract.AttemptID{}), rand.New(rand.NewPCG(seed, 0))
			var want, stored []string
			saved := ""
			store := func(w history.Written) {
				for _, s := range w.Streams {
					for i, item := range s.Items {
						if s.First+int64(i) == int64(len(stored)) {
							stored = append(stored, string(item))
						}
					}
					if keep := strconv.FormatInt(s.Keep, 10); w.Progress == nil && s.Keep != 0 || w.Progress != nil && keep != string(w.Progress) {
						t.Fatalf("seed %d: %d items are kept with the progress %q", seed, s.Keep, w.Progress)
					}
				}
				if w.Progress != nil {
					saved = string(w.Progress)
				}
			}
			progress := ""
			for i := range 300 {
				want = append(want, strconv.Itoa(i))
				if write(t, b, want[i], true); random.IntN(5) == 0 {
					progress = strconv.Itoa(i + 1)
					b.Checkpoint(history.Payload(progress))
				}
				time.Sleep(time.Duration(random.IntN(40)) * time.Millisecond) // simulated
				if synctest.Wait(); len(sent) > 1 {
					t.Fatalf("seed %d: %d batches are on their way", seed, len(sent))
				} else if len(sent) == 1 && random.IntN(2) == 0 {
					batch, verdict := <-sent, contract.WriteVerdict(random.IntN(2))
					if verdict == contract.WriteStored || random.IntN(2) == 0 {
						store(batch.Written)
					}
					batch.Settle(verdict)
				}
			}
			if store(b.End()); !slices.Equal(stored, want) || saved != progress || table.bytes != 0 {
				t.Errorf("seed %d: stored %v with the progress %q, want %q; %d bytes are left", seed, stored, saved, progress, table.bytes)
			}
		})
	}
}

func TestWritesWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, sent := running(t)
		large := make(history.Payload, history.MaxStreamItemBytes)
		fits := func(b *Buffer, item history.Payload) bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return b.Write(ctx, "s", item, false) == nil
		}
		first := table.Open(contract.AttemptID{})
		if !fits(first, large) || fits(first, large) {
			t.Fatal("an attempt must have room for one item of the largest size, and not for two")
		}
		for fits(table.Open(contract.AttemptID{}), large) {
			if table.bytes > tableBytes {
				t.Fatalf("the table has %d bytes", table.bytes)
			}
		}
		if !fits(table.Open(contract.AttemptID{}), history.Payload("token")) {
			t.Error("others have taken the room of a small item")
		}
		time.AfterFunc(time.Second, func() { (<-sent).Settle(contract.WriteStored) })
		if !fits(first, large) {
			t.Error("the commit has made no room")
		}
	})
}

func TestRefusalEndsTheWrites(t *testing.T) {
	for verdict, want := range map[contract.WriteVerdict]error{contract.WriteFull: reprise.ErrStreamFull, contract.WriteUnwanted: reprise.ErrCanceled} {
		synctest.Test(t, func(t *testing.T) {
			table, sent := running(t)
			b, large := table.Open(contract.AttemptID{}), make(history.Payload, history.MaxStreamItemBytes)
			write(t, b, string(large), false)
			go func() { (<-sent).Settle(verdict) }()
			if err := b.Write(t.Context(), "s", large, false); !errors.Is(err, want) {
				t.Errorf("the write that waits: %v, want %v", err, want)
			}
			if rest := b.End(); len(rest.Streams) != 1 {
				t.Error("the result lacks the refused item")
			}
			if err := b.Write(t.Context(), "s", nil, false); !errors.Is(err, ErrEnded) {
				t.Errorf("after the end: %v", err)
			}
		})
	}
}

func TestLimitsOfOneAttempt(t *testing.T) {
	b := NewHeld()
	for i := range history.MaxStreams + 1 {
		if err := b.Write(t.Context(), fmt.Sprint("s", i), nil, false); errors.Is(err, reprise.ErrStreamFull) != (i == history.MaxStreams) {
			t.Errorf("stream %d: %v", i, err)
		}
	}
	if err := NewHeld().Write(t.Context(), "s", make(history.Payload, heldBytes), false); !errors.Is(err, reprise.ErrStreamFull) {
		t.Errorf("beyond the bytes of a local activity: %v", err)
	}
}

// Only so can a leader tell that it lacks items which an earlier one has confirmed.
func TestTheResultCountsConfirmedItems(t *testing.T) {
	table := New()
	b := table.Open(contract.AttemptID{})
	if err := b.Write(t.Context(), "s", []byte("a"), false); err != nil {
		t.Fatal(err)
	}
	table.due(time.Now(), false)[0][0].Settle(contract.WriteStored)
	if rest := b.End().Streams; len(rest) != 1 || rest[0].First != 1 || len(rest[0].Items) != 0 {
		t.Errorf("got %+v", rest)
	}
}
