package manage

import (
	"testing"
	"time"
)

func TestStayInWords(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "forever", time.Minute: "for 1 minute", 36 * time.Hour: "for 1 day 12 hours", 1500 * time.Millisecond: "for 1 second 500 milliseconds",
	} {
		if got := stayInWords(d); got != want {
			t.Errorf("%v: %q, want %q", d, got, want)
		}
	}
}
