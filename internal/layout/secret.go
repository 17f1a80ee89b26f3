package layout

import "crypto/rand"

// secretLevel is the format level from which a cluster has a secret.
const secretLevel = 8

// WithSecret returns the layout with a new [Settings].Secret; l itself if it has one, or if its level is too low.
func (l *Layout) WithSecret() *Layout {
	if len(l.Secret) > 0 || l.FormatLevel < secretLevel {
		return l
	}
	return l.with(func(next *Layout) { next.Secret = []byte(rand.Text()) })
}
