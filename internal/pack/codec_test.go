package pack

import (
	"bytes"
	"testing"
)

func TestCodecCountsUpToTheLastNeededField(t *testing.T) {
	for want, values := range map[int][4]int{1: {}, 2: {0, 5, 0, 0}, 3: {1, 0, 5, 0}, 4: {0, 5, 0, 7}} {
		fields := func(c *Codec) {
			for i := range values {
				Number(c, &values[i])
				c.NeededIf(i == 0 || values[i] != 0)
			}
		}
		var counted Codec
		fields(&counted)
		counted.BeginRecord(16)
		fields(&counted)
		told := NewRecord(16, want)
		fields(told)
		if got := counted.W.Bytes(); !bytes.Equal(got, told.W.Bytes()) {
			t.Errorf("%v: got % x, want %d fields: % x", values, got, want, told.W.Bytes())
		}
	}
}
