package delta

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func noise(seed uint64, n int) []byte {
	p := make([]byte, n)
	rng := rand.New(rand.NewPCG(seed, 1))
	for i := range p {
		p[i] = byte(rng.Uint32())
	}
	return p
}

// messages returns a list in which most bytes are the same phrase.
func messages(from, to int) (p []byte) {
	for i := from; i < to; i++ {
		p = fmt.Appendf(p, `{"role":"tool","id":%d,"text":%q},`, i, bytes.Repeat([]byte("and so on "), 100))
	}
	return p
}

// expand undoes differences, the oldest of which comes first.
func expand(base []byte, size int, diffs ...[]byte) ([]byte, error) {
	x := NewExpansion(size)
	for _, diff := range slices.Backward(diffs) {
		if err := x.Add(diff); err != nil {
			return nil, err
		}
	}
	return x.Finish(base)
}

func TestDiffCostsWhatIsNew(t *testing.T) {
	old, news := noise(1, 2<<20), noise(2, 3000)
	for name, c := range map[string]struct {
		base, payload []byte
		most          int
	}{
		"same":            {old, old, 16},
		"extended":        {old, slices.Concat(old, news), 3020},
		"fields around":   {slices.Concat([]byte("step 9"), old, []byte("t=1")), slices.Concat([]byte("step 10"), old, news, []byte("t=2")), 3040},
		"start dropped":   {old, slices.Concat(old[:100], old[70_001:], news), 3030},
		"halves swapped":  {old, slices.Concat(old[1<<20+7:], old[:1<<20+7]), 30},
		"much new before": {old, slices.Concat(noise(3, 1<<20), old[5:len(old)-5], news), 1<<20 + 3030},
		"one letter":      {bytes.Repeat([]byte("x"), 5000), slices.Concat([]byte("1"), bytes.Repeat([]byte("x"), 50_000), news[:20]), 90},
		"phrases":         {slices.Concat([]byte("9"), messages(0, 1000)), slices.Concat([]byte("10"), messages(3, 1001)), 1500},
	} {
		diff, taken := Diff(c.base, c.payload, math.MaxInt)
		if len(diff) > c.most || taken < len(c.payload)-c.most {
			t.Errorf("%s: the difference has %d bytes and takes %d of %d, want at most %d", name, len(diff), taken, len(c.payload), c.most)
		}
		if got, err := expand(c.base, len(c.payload), diff); err != nil || !bytes.Equal(got, c.payload) {
			t.Errorf("%s: the payload has changed: %v", name, err)
		}
		if SketchOf(c.payload).Shared(SketchOf(c.base)) == 0 {
			t.Errorf("%s: the sketches share nothing", name)
		}
	}
}

func TestDifferentPayloads(t *testing.T) {
	a, b := noise(1, 100_000), noise(2, 100_000)
	if n := SketchOf(a).Shared(SketchOf(b)); n > 0 {
		t.Errorf("the sketches share %d numbers", n)
	}
	if diff, _ := Diff(a, b, len(b)-1); diff != nil {
		t.Errorf("got a difference of %d bytes", len(diff))
	}
}

func TestChain(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	base := noise(1, 20_000)
	var diffs [][]byte
	for last, i := base, 0; i < 200; i++ {
		a, b := rng.IntN(len(last)), rng.IntN(len(last))
		next := slices.Concat(last[:a], noise(uint64(i), rng.IntN(300)), last[b:min(b+rng.IntN(400), len(last))], last[min(a+rng.IntN(400), len(last)):])
		diff, _ := Diff(last, next, math.MaxInt)
		diffs, last = append(diffs, diff), next
		if got, err := expand(base, len(next), diffs...); err != nil || !bytes.Equal(got, next) {
			t.Fatalf("link %d: the payload has changed: %v", i, err)
		}
	}
}

func FuzzDiff(f *testing.F) {
	f.Add([]byte{}, []byte{}, uint16(0))
	f.Add(messages(0, 2), messages(1, 3), uint16(77))
	f.Add(noise(1, 300), noise(1, 400)[50:], uint16(200))
	f.Fuzz(func(t *testing.T, a, b []byte, cut uint16) {
		at := int(cut) % (len(a) + 1)
		c := slices.Concat(a[at:], b, a[:at], b)
		first, _ := Diff(a, b, math.MaxInt)
		second, _ := Diff(b, c, math.MaxInt)
		direct, _ := Diff(a, c, math.MaxInt)
		for _, chain := range [][][]byte{{first, second}, {direct}} {
			if got, err := expand(a, len(c), chain...); err != nil || !bytes.Equal(got, c) {
				t.Fatalf("a chain of %d gives %q, %v; want %q", len(chain), got, err, c)
			}
		}
	})
}

func FuzzExpansion(f *testing.F) {
	f.Add([]byte{5, 7, 1, 4, 'a', 'b'}, []byte("base"), uint16(5))
	f.Add([]byte{5, 11, 200, 1}, []byte("base"), uint16(5))
	f.Add([]byte{5, 10, 'a'}, []byte{}, uint16(9))
	f.Fuzz(func(t *testing.T, diff, base []byte, size uint16) {
		got, err := expand(base, int(size), diff, diff)
		if err == nil && len(got) != int(size) || err != nil && !errors.Is(err, ErrMalformed) {
			t.Fatalf("got %d bytes and %v, want %d", len(got), err, size)
		}
	})
}

func BenchmarkSketch(b *testing.B) {
	p := noise(1, 100_000)
	b.SetBytes(int64(len(p)))
	for b.Loop() {
		SketchOf(p)
	}
}
