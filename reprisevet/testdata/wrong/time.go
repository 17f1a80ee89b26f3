package wrong

import (
	"time"

	"github.com/reprise-run/reprise"
)

var started = time.Now()

func clock(o *reprise.Orchestration, t time.Time) {
	_ = time.Now()                 // want `^orchestrator reads the clock: time.Now; use o.Now\(\)$`
	_ = time.Since(t)              // want `clock: time.Since`
	_ = time.Until(t)              // want `clock: time.Until`
	_ = started                    // want `clock: wrong.started -> time.Now`
	_ = time.Now().Sub(time.Now()) // want `clock`
}

func sleep(o *reprise.Orchestration) {
	time.Sleep(time.Hour)     // want `waits in real time: time.Sleep; use o.Sleep or o.Timer`
	<-time.After(time.Hour)   // want `real time: time.After`
	time.NewTicker(time.Hour) // want `real time: time.NewTicker`
	defer backOff()           // want `real time: wrong.backOff -> time.Sleep`
}

func backOff() { time.Sleep(time.Second) }
