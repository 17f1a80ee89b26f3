package right

import (
	"testing"
)

func TestWithLowLimit(t *testing.T) { limit = 1 }
