package leader

import (
	"testing"
	"time"
)

const ms = time.Millisecond

func TestSpacing(t *testing.T) {
	for name, c := range map[string]struct{ commit, roundTrip, ofFull, ofSmall time.Duration }{
		"round trip unknown":    {62 * ms, 0, 0, 0},
		"between zones":         {1600 * time.Microsecond, 1500 * time.Microsecond, 0, 0},
		"slow disks":            {12 * ms, 2 * ms, 0, 0},
		"far":                   {62 * ms, 60 * ms, leastSpacing, leastSpacing},
		"far, with slow disks":  {75 * ms, 60 * ms, 15 * ms, 0},
		"far, on a narrow link": {200 * ms, 60 * ms, 0, 0},
	} {
		tempo := newTempo(20 * ms)
		tempo.Committed(62*ms, 60*ms) // what was before does not matter for long
		for range 200 {
			tempo.Committed(c.commit, c.roundTrip)
		}
		for full, want := range map[bool]time.Duration{true: c.ofFull, false: c.ofSmall} {
			if got, spaced := tempo.Spacing(full); spaced != (want > 0) || spaced && got.Round(ms) != want {
				t.Errorf("%s, full=%v: the spacing is %v (%v), want %v", name, full, got, spaced, want)
			}
		}
	}
}

func TestPatience(t *testing.T) {
	for name, c := range map[string]struct{ commit, episode, want time.Duration }{
		"quick":             {2 * ms, ms, 20 * ms},
		"slow commits":      {60 * ms, ms, 61 * ms},
		"a distant worker":  {2 * ms, 60 * ms, 62 * ms},
		"slow code":         {2 * ms, time.Second, 20 * ms},
		"a disk that hangs": {time.Second, ms, 200 * ms},
	} {
		tempo := newTempo(20 * ms)
		for range 500 {
			tempo.Committed(c.commit, 0)
			tempo.EpisodeEnded(c.episode)
		}
		if got := tempo.Patience(); got.Round(ms) != c.want {
			t.Errorf("%s: the patience is %v, want %v", name, got, c.want)
		}
	}
}

func TestPatienceCoversUnevenEpisodes(t *testing.T) {
	tempo := newTempo(20 * ms)
	for i := range 100 {
		tempo.EpisodeEnded(time.Duration(5+i%5*10) * ms)
	}
	if got := tempo.Patience(); got < 45*ms {
		t.Errorf("the patience is %v, but each fifth episode takes 45 ms", got)
	}
}
