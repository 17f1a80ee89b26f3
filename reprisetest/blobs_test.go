//go:build long

package reprisetest_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
)

var (
	stamp      = reprise.NewActivity[reprise.Blob, reprise.Blob]("stamp", reprise.Retry(2, time.Second))
	stampOnce  = reprise.NewOrchestrator[reprise.Blob, reprise.Blob]("stamp-once")
	stampTwice = reprise.NewOrchestrator[reprise.Blob, reprise.Blob]("stamp-twice")
	shelf      = reprise.NewEntity[reprise.Blob]("shelf")
	shelve     = reprise.NewOperation[reprise.Blob, reprise.None](shelf, "put")
)

// stamping returns code that appends a "!" to a file. The first attempt writes its blob in vain, and tells that to lost.
func stamping(lost chan<- reprise.Blob, opts ...reprise.RegistryOption) *reprise.Registry {
	r := reprise.NewRegistry(opts...)
	reprise.Bind(r, stamp, func(ctx context.Context, b reprise.Blob) (reprise.Blob, error) {
		in, err := b.Open(ctx)
		if err != nil {
			return "", err
		}
		defer in.Close()
		out, err := reprise.WriteBlob(ctx, io.MultiReader(in, strings.NewReader("!")))
		if err == nil && reprise.Attempt(ctx).Number == 1 {
			lost <- out
			return "", errors.New("the printer is jammed")
		}
		time.Sleep(5 * time.Minute) // the collector comes by before the result has the name
		return out, err
	})
	reprise.Bind(r, stampOnce, func(o *reprise.Orchestration, b reprise.Blob) (reprise.Blob, error) { return stamp.Call(o, b) })
	reprise.Bind(r, stampTwice, func(o *reprise.Orchestration, b reprise.Blob) (reprise.Blob, error) {
		b, err := stampOnce.Call(o, b)
		if err != nil {
			return "", err
		}
		return stamp.Call(o, b)
	})
	reprise.Bind(r, shelve, func(_ *reprise.EntityContext, state *reprise.Blob, b reprise.Blob) (none reprise.None, _ error) {
		*state = b
		return none, nil
	})
	return r
}

func writeBlob(t *testing.T, c *client.Client, content []byte) reprise.Blob {
	t.Helper()
	b, err := c.WriteBlob(t.Context(), bytes.NewReader(content))
	if err != nil || b.Size() != int64(len(content)) {
		t.Fatalf("wrote %q, %v", b, err)
	}
	return b
}

// wantBlob checks the content of a blob; nil: it is gone.
func wantBlob(t *testing.T, c *client.Client, b reprise.Blob, want []byte) {
	t.Helper()
	var got []byte
	r, err := c.OpenBlob(t.Context(), b)
	if err == nil {
		defer r.Close()
		got, err = io.ReadAll(r)
	}
	if want == nil && !errors.Is(err, reprise.ErrNoBlob) || want != nil && (err != nil || !bytes.Equal(got, want)) {
		t.Errorf("%s has %d bytes, %v; want %d", b, len(got), err, len(want))
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestABlobIsKeptForItsAttempt(t *testing.T) {
	file := make([]byte, 3*history.BlobPieceBytes-1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(file) // never fails
	bothWays(t, func(t *testing.T, start starter) {
		lost := make(chan reprise.Blob, 2)
		n := start(t, stamping(lost))
		c := n.Client()
		result, err := client.Execute(t.Context(), c, stampTwice, writeBlob(t, c, file))
		mustSucceed(t, err)
		n.Crash()
		wantBlob(t, c, <-lost, nil)
		wantBlob(t, c, <-lost, nil)
		wantBlob(t, c, result, append(file, "!!"...))
	})
}

func TestABlobLivesAsLongAsItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := []byte("page")
		ctx, c := t.Context(), reprisetest.Start(t, stamping(make(chan reprise.Blob, 2))).Client()
		upload, unused := writeBlob(t, c, file), writeBlob(t, c, []byte("unused"))
		result, err := client.Execute(ctx, c, stampTwice, upload, client.WithID("a"))
		mustSucceed(t, err)
		time.Sleep(20 * time.Hour) // less than the day for which an upload is kept
		wantBlob(t, c, unused, []byte("unused"))
		wantBlob(t, c, upload, file)

		index := writeBlob(t, c, []byte("see "+result))
		_, err = client.CallEntity(ctx, c, shelf.Key("1"), shelve, index)
		mustSucceed(t, err)
		_, err = c.Purge(ctx, "a", client.WithChildren())
		mustSucceed(t, err)
		time.Sleep(72 * time.Hour) // that day ends, and the collector runs
		wantBlob(t, c, unused, nil)
		wantBlob(t, c, upload, nil)
		wantBlob(t, c, result, append(file, "!!"...))

		_, err = client.CallEntity(ctx, c, shelf.Key("1"), shelve, "")
		mustSucceed(t, err)
		_, err = c.CompactNode(ctx, "n1")
		mustSucceed(t, err)
		wantBlob(t, c, index, nil)
		wantBlob(t, c, result, nil)
		if _, err := client.Execute(ctx, c, stampOnce, result); !errors.Is(err, reprise.ErrNoBlob) {
			t.Errorf("a run with a deleted blob: %v", err)
		}
	})
}

func TestEncryptedValuesKeepTheirBlobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys, err := envelope.Parse("encrypt " + envelope.NewKey())
		mustSucceed(t, err)
		n := reprisetest.Start(t, stamping(make(chan reprise.Blob, 2), reprise.WithCodec(&envelope.Codec{Keys: keys, Plain: reprise.JSON})))
		ctx, c := t.Context(), n.Client()
		result, err := client.Execute(ctx, c, stampTwice, writeBlob(t, c, []byte("secret")))
		mustSucceed(t, err)
		form := writeBlob(t, c, []byte("form"))
		target, err := client.ScheduledStart(c, stampOnce, form)
		mustSucceed(t, err)
		mustSucceed(t, c.Schedules().Create(ctx, schedule.Spec{Name: "yearly", Cron: "0 0 1 12 *", Target: target}))
		time.Sleep(72 * time.Hour) // only the stored names keep the blobs then
		wantBlob(t, c, result, []byte("secret!!"))
		wantBlob(t, c, form, []byte("form"))

		plain := c.UsingCodec(reprise.JSON)
		if _, err := plain.OpenBlob(ctx, result); !errors.Is(err, envelope.ErrNoKey) {
			t.Errorf("opened without the key: %v", err)
		}
		if b, err := plain.WriteBlob(ctx, strings.NewReader("plain")); err == nil {
			t.Errorf("a task hub that encrypts has taken the plain blob %s", b)
		}
	})
}

type hidingCodec struct{ reprise.Codec }

func TestWhoCannotUseBlobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quick, run := reprise.NewActivity[string, reprise.Blob]("quick", reprise.Local()), reprise.NewOrchestrator[string, reprise.Blob]("run")
		r := reprise.NewRegistry()
		reprise.Bind(r, quick, func(ctx context.Context, text string) (reprise.Blob, error) {
			return reprise.WriteBlob(ctx, strings.NewReader(text))
		})
		reprise.Bind(r, run, func(o *reprise.Orchestration, text string) (reprise.Blob, error) { return quick.Call(o, text) })
		ctx, c := t.Context(), reprisetest.Start(t, r).Client()
		_, local := client.Execute(ctx, c, run, "x")
		_, custom := c.UsingCodec(hidingCodec{reprise.JSON}).WriteBlob(ctx, strings.NewReader("x"))
		_, outside := reprise.WriteBlob(ctx, strings.NewReader("x"))
		_, blind := c.WithoutPayloads().OpenBlob(ctx, writeBlob(t, c, []byte("x")))
		for want, err := range map[string]error{
			"a local activity cannot": local, "need the codec JSON": custom, "not that of an activity": outside, "without payloads": blind,
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v; want %q", err, want)
			}
		}
	})
}
