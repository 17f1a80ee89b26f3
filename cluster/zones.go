package cluster

import (
	"fmt"
	"strings"
	"unicode"
)

// maxZoneBytes is the bound of a label's value in Kubernetes.
const maxZoneBytes = 63

// validZone says what is wrong with the name of a zone. Names of time zones are valid: REPRISE_ZONE is also the
// variable for "reprise schedule create --zone", and a node must start where it has that meaning.
func validZone(zone string) error {
	if len(zone) > maxZoneBytes {
		return fmt.Errorf("has %d bytes; at most %d are allowed", len(zone), maxZoneBytes)
	}
	for _, r := range zone {
		if !(r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("-_./+", r))) {
			return fmt.Errorf("has the character %q; letters, digits and - _ . / + are allowed", r)
		}
	}
	return nil
}
