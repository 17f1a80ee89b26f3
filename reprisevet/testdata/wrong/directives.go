package wrong

import (
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/reprisevet/testdata/shop"
)

func directives(o *reprise.Orchestration) {
	time.Now() //reprisevet:ignore covers only this line
	time.Now() // want `clock`

	//reprisevet:ignore covers the whole statement
	if time.Now().IsZero() {
		time.Now()
	}
	time.Now() // want `clock`

	time.Now() //reprisevet:ignore // want `invalid directive` `clock`
	time.Now() //reprisevet:ignored a typo // want `invalid directive` `clock`

	//reprisevet:ignore too far away // want `covers no code`

	time.Now() // want `clock`
	shop.Measure()
	shop.Orders++
	stopwatch.Read()
}

var stopwatch = shop.Clock //reprisevet:ignore covers its methods, too
