//go:build long

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// Each message is posted once and in order, also if it is repeated or comes after the idle time.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		x.Start()
		for _, text := range []string{"a", "a", "b"} {
			_, err := say(x.Context(), x.Client, Room{Name: "lobby", Idle: time.Minute}, text, text)
			x.OK(err)
			time.Sleep(40 * time.Second)
		}
		time.Sleep(12 * time.Hour)
		posted := ""
		for _, line := range x.Effects() {
			_, text, _ := strings.Cut(line, `"Text":`)
			posted += strings.Trim(text, `"}`)
		}
		if !x.Disturbed() || !strings.HasPrefix("ab", posted) {
			x.Equal(posted, "ab")
		}
	})
}
