//go:build long

package console_test

import (
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// The page of a held entity links to this dialog.
func TestRetryOfAnEntity(t *testing.T) {
	withSite(t, func(s *site) {
		s.must(s.client.SignalEntity(s.t.Context(), "@board@1", "write", []byte("1")))
		s.dialog(fmt.Sprint("id=@board@1&action=retry&task=", history.NoID), "Its code is not quarantined.")
	})
}
