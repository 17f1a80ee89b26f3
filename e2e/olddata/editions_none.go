//go:build level1 || level2 || level3 || level4 || level5 || level6

package olddata

import "github.com/reprise-run/reprise"

func (s *Shop) bindEditions(*reprise.Registry) {}
