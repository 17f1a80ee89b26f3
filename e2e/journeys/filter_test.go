//go:build long

package journeys

import (
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// An operator pastes a customer, mistypes a date and corrects it. The action covers only that customer.
func TestCorrectAFilter(t *testing.T) {
	dose.FullOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	for i, customer := range []string{"acme", "acme", "globex"} {
		_, err := client.Run(t.Context(), s.client, listen, 1, client.WithID(history.InstanceID(fmt.Sprint("order-", i))), client.WithTags(map[string]string{"customer": customer}))
		must(t, err)
	}
	b := browse(t, s.url("instances"))
	b.sees("#count", "3 instances")
	apply := func(fields map[string]string) {
		for name, text := range fields {
			eval[string](b, "document.querySelector(%q).value = %q", "#filters [name="+name+"]", text)
		}
		b.click("#filters button")
	}
	b.click("#filters summary")
	apply(map[string]string{"tag": " customer=acme ", "created-after": "31.01."})
	b.sees("[role=alert]", "Created after")
	b.admire("mistyped")
	apply(map[string]string{"created-after": "1d"})
	b.sees("#count", "2 instances")
	b.admire("corrected")
	b.click(`#bulk a[href*="action=cancel"]`)
	b.sees("#consequences", "Changes 2 instances", "tag customer=acme")
}
