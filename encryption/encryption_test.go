package encryption_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
)

const (
	key1 = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=" // the bytes 0 to 31
	key2 = "ICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj8="
)

func codecOf(t *testing.T, text string, opts ...encryption.Option) reprise.Codec {
	t.Helper()
	c, err := encryption.FromText(text, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func encode(t *testing.T, c reprise.Codec, v any) history.Payload {
	t.Helper()
	p, err := reprise.EncodePayload(c, "value", v)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Stored data has these forms, so they must open for ever. They were made with another library.
const (
	goldenPayload = "ff454e430100b937e4bc261b33403e18ae4f5539879c8c984bfd72d2c40d3904d93bf8bf832cff2c8a3a8d760092de3ce152d50a86a3fc3511516eced6ace2db29"
	goldenFailure = "ff454e430101b937e4bc261b3340f2288600197a1d9b640a3b6b735d681b6507aa9153069f128480e460e094fce9cf340f814b408feb07e05d2d5045ee6b3d42e9b8d27f9872cc7e0a89"
)

func TestGoldenEnvelopes(t *testing.T) {
	c := codecOf(t, "encrypt "+key1)
	payload, _ := hex.DecodeString(goldenPayload)
	if got, err := reprise.DecodePayload[string](c, "value", payload); got != "hello" || err != nil {
		t.Errorf("the payload is %q, %v", got, err)
	}
	const fixedBytes = 14 // up to the salt
	if made := encode(t, c, "hello"); len(made) != len(payload) || !bytes.Equal(made[:fixedBytes], payload[:fixedBytes]) {
		t.Errorf("a new envelope is %x", made)
	}
	data, _ := hex.DecodeString(goldenFailure)
	err := reprise.ErrorOf(c, &history.Failure{Type: history.FailurePanic, Message: "encrypted", Data: data})
	if p, ok := errors.AsType[*reprise.PanicError](err); !ok || p.Value != "oops" || p.Stack != "main.go:1" {
		t.Errorf("the failure is %#v", p)
	}
}

func TestEachEnvelopeHasItsOwnSaltAndNonce(t *testing.T) {
	c := codecOf(t, "encrypt "+key1)
	a, b := encode(t, c, 1), encode(t, c, 1)
	if bytes.Equal(a[14:30], b[14:30]) || bytes.Equal(a[30:42], b[30:42]) {
		t.Errorf("%x and %x", a, b)
	}
}

func TestChangedEnvelopesDoNotOpen(t *testing.T) {
	c := codecOf(t, "encrypt "+key1)
	whole := encode(t, c, "hello")
	for i := range whole {
		changed := bytes.Clone(whole)
		changed[i] ^= 2
		lacksKey := i == 4 || i >= 6 && i < 14 // a later version, or another ID
		if err := c.Decode(changed, new(string)); err == nil || errors.Is(err, encryption.ErrNoKey) != lacksKey {
			t.Errorf("byte %d is changed: %v", i, err)
		}
		if err := c.Decode(whole[:i], new(string)); i > 0 && (err == nil || errors.Is(err, encryption.ErrNoKey)) {
			t.Errorf("cut after %d bytes: %v", i, err)
		}
	}
}

// In a rolling deployment, each step runs beside the one before it.
func TestRotation(t *testing.T) {
	steps := []reprise.Codec{
		reprise.JSON,
		codecOf(t, "encrypt nothing\ndecrypt "+key1),
		codecOf(t, "encrypt "+key1),
		codecOf(t, "encrypt "+key1+"\ndecrypt "+key2),
		codecOf(t, "decrypt "+key1+"\nencrypt "+key2),
	}
	for w, writer := range steps {
		p := encode(t, writer, "hello")
		if p.Encrypted() != (w >= 2) {
			t.Errorf("step %d writes %q", w, p)
		}
		for r, reader := range steps {
			got, err := reprise.DecodePayload[string](reader, "value", p)
			if lacks := w >= 2 && r == 0 || w == 4 && r < 3; lacks != errors.Is(err, encryption.ErrNoKey) || !lacks && got != "hello" {
				t.Errorf("step %d reads %q, %v from step %d", r, got, err, w)
			}
		}
	}
}

func TestKeyFiles(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff# keys\r\n\r\n encrypt " + key1 + " # new\r\n": "",
		"":                                      "there is no key",
		"encrypt nothing":                       "there is no key",
		key1:                                    `line 1: want "encrypt KEY"`,
		"decrypt " + key1:                       `add the line "encrypt nothing"`,
		"encrypt " + key1[4:]:                   "line 1: the key is not 32 bytes",
		"encrypt " + key1 + "\nencrypt " + key2: `line 2: line 1 begins with "encrypt", too`,
		"encrypt " + key1 + "\ndecrypt " + key1: "line 2: line 1 has the same key",
	} {
		file := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := encryption.FromFile(file)
		if got := fmt.Sprint(err); (err == nil) != (want == "") || !strings.Contains(got, want) || strings.Contains(got, key1[4:]) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
	if _, err := encryption.FromFile(key1); err == nil || strings.Contains(err.Error(), key1) {
		t.Errorf("a key in the place of a name: %v", err)
	}
}

func TestTypesThatJSONWouldLoseAreRefused(t *testing.T) {
	type hidden struct{ n int }
	if _, err := reprise.EncodePayload(codecOf(t, "encrypt "+key1), "value", hidden{1}); !strings.Contains(fmt.Sprint(err), "unexported") {
		t.Errorf("got %v", err)
	}
}

type declined struct {
	Card  string
	Cause error
}

func (e *declined) Error() string   { return "declined " + e.Card }
func (e *declined) Unwrap() error   { return e.Cause }
func (*declined) ErrorCode() string { return "card.declined" }

func TestErrors(t *testing.T) {
	c := codecOf(t, "encrypt "+key1)
	errLimit := reprise.NewError("card.limit", "secret limit")
	original := reprise.NonRetryable(fmt.Errorf("secret order: %w", &declined{"secret card", errLimit}))
	f := reprise.FailureOf(c, original)
	f = reprise.FailureOf(reprise.JSON, reprise.ErrorOf(reprise.JSON, f)) // a program without the key passes it on
	f = reprise.FailureOf(c, reprise.ErrorOf(c, f))
	for one := range f.All() {
		if one.Message != "encrypted" || bytes.Contains(one.Data, []byte("secret")) {
			t.Errorf("recorded: %+v", one)
		}
	}
	if f.Code != "card.declined" || !f.NonRetriable {
		t.Errorf("a leader cannot decide on %+v", f)
	}
	err := reprise.ErrorOf(c, f)
	d, ok := errors.AsType[*declined](err)
	if err.Error() != original.Error() || !errors.Is(err, errLimit) || !ok || d.Card != "secret card" || !errors.Is(d.Cause, errLimit) {
		t.Errorf("with the key: %v, %+v", err, d)
	}
	if err := reprise.ErrorOf(reprise.JSON, f); err.Error() != "encrypted" || !errors.Is(err, errLimit) || !reprise.IsNonRetryable(err) {
		t.Errorf("without the key: %v", err)
	}
	if f := reprise.FailureOf(codecOf(t, "encrypt nothing\ndecrypt "+key1), original); f.Message != original.Error() {
		t.Errorf("with a key that only decrypts: %+v", f)
	}
}

// A saga undoes a step whose output was lost. It learns that from the beginning of the message.
func TestLostOutputStaysUnclear(t *testing.T) {
	c := codecOf(t, "encrypt "+key1)
	_, err := reprise.DecodePayload[int](c, `output of activity "a"`, encode(t, c, 4711.5))
	if f := reprise.FailureOf(c, err); !f.OutcomeUnclear() || f.Message != `output of activity "a": decode int: encrypted` {
		t.Errorf("got %+v", f)
	}
}

// The command and the console encrypt all that they send, whatever type the code takes.
func TestTypesThatNoCodecEncodes(t *testing.T) {
	c := codecOf(t, "encrypt "+key1)
	sealed := encode(t, c, json.RawMessage(`{"instance":"order-42","status":"Completed"}`))
	if o, err := reprise.DecodePayload[reprise.Outcome](c, "value", sealed); o.Instance != "order-42" || err != nil {
		t.Errorf("the outcome is %+v, %v", o, err)
	}
	if m, err := reprise.DecodePayload[json.RawMessage](c, "value", sealed); string(m) != `{"instance":"order-42","status":"Completed"}` || err != nil {
		t.Errorf("the JSON is %s, %v", m, err)
	}
	raw, err := reprise.DecodePayload[reprise.Raw](c, "value", sealed)
	if passedOn := encode(t, c, raw); !bytes.Equal(passedOn, sealed) || err != nil {
		t.Errorf("Raw passes on %q, %v", passedOn, err)
	}
}
