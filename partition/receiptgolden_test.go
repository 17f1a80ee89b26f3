package partition

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
)

// TestGoldenReceipts fixes the stored form of receipts: of a start, of events without and with a message ID, and of a refusal on a later day.
func TestGoldenReceipts(t *testing.T) {
	s := newMapStore()
	SetReceipt(s, anAddress, "start", at(2), Receipt{Sent: at(1), Answer: Answer{Execution: "ff", Started: true}})
	SetReceipt(s, anAddress, "raise", at(4), Receipt{Sent: at(3)})
	SetReceipt(s, anAddress, "message", at(4), Receipt{Sent: at(3), Answer: Answer{Execution: "ff"}, Sum: []byte("12345678")})
	SetReceipt(s, anAddress, "refused", at(5).Add(48*time.Hour), Receipt{Sent: at(5), Answer: Answer{Code: 6}})
	datadriven.RunTest(t, "testdata/receipts.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(s.rows)) {
			text += fmt.Sprintf("%x\n%x\n%s\n", key, s.rows[key], Describe([]byte(key), s.rows[key]))
		}
		return text
	})
}
