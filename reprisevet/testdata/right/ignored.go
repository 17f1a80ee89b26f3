//reprisevet:ignore covers the file

package right

import (
	"time"

	"github.com/reprise-run/reprise"
)

func ignored(o *reprise.Orchestration) { time.Now() }
