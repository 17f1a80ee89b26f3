//go:build long

package journeys

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// What a person enters is stored encrypted. A console with the key shows it, and one without shows none of it.
func TestEncryptedPayloads(t *testing.T) {
	dose.ProofOnly(t, "starts a browser")
	k := openBank(t)
	b := browse(t, k.ConsoleURL()+"act?action=start")
	k.signIn(b, "operator")
	act := func(query string, fields ...string) {
		t.Helper()
		b.open(k.ConsoleURL() + "act?" + query)
		b.confirm(fields...)
	}
	b.confirm("name", loan.Name(), "id", "loan-1", "data", `"secret Ann"`)
	b.sees("main", "loan-1", "secret Ann", "signed")
	b.click("[data-in-place]")
	b.sees("#step-result", "secret Ann is good")
	act("action=query&id=loan-1&name=rating")
	b.sees("#outcome", "secret Ann is good")
	act("action=update&id=loan-1&name=comment", "data", `"secret remark"`)
	b.leave("location.reload()") // the copy is encrypted to other bytes
	b.sees("#outcome", "noted secret remark")
	act("action=raise&id=loan-1&event=signed", "data", `"secret Bob"`)
	b.sees("main", "granted by secret Bob")
	b.open(k.ConsoleURL() + "instance?id=loan-1&view=history")
	b.sees("main", "secret Ann", "secret remark", "secret Bob")

	act("action=start", "name", loan.Name(), "id", "loan-2", "data", `"secret Carl"`, "event", "early", "eventData", `"secret word"`)
	b.sees("main", "loan-2", "secret Carl")
	act("action=raise&status=running&event=signed", "data", `"secret Dora"`)
	b.sees("main", "1 done")
	b.open(k.ConsoleURL() + "instance?id=loan-2")
	b.sees("main", "granted by secret Dora")
	act("id=@diary@ann&operation=enter", "data", `"secret signal"`)
	b.sees("#state", "secret signal")
	act("id=@diary@ann&operation=enter&action=call", "data", `"secret call"`)
	b.sees("#outcome", "secret signal", "secret call")

	plain, err := client.Dial([]string{k.APIAddr()}, client.WithToken(k.tokens["reader"]))
	must(t, err)
	t.Cleanup(func() { must(t, plain.Close()) })
	for j, err := range plain.Jobs(t.Context()) {
		if must(t, err); strings.Contains(string(j.Data), "secret") {
			t.Errorf("the job has %s", j.Data)
		}
	}
	keyless := httptest.NewServer(console.New(plain))
	t.Cleanup(func() { keyless.CloseClientConnections(); keyless.Close() })
	for _, view := range []string{
		"instance?id=loan-1", "instance?id=loan-1&view=history", "instance?id=loan-2&view=history", "entity?id=@diary@ann",
	} {
		b.open(keyless.URL + "/" + view)
		b.sees("main", "encrypted")
		if page := eval[string](b, "document.body.innerHTML"); strings.Contains(page, "secret") {
			t.Errorf("without the key, %s shows %s", view, page)
		}
	}
	b.open(keyless.URL + "/instance?id=loan-1")
	b.admire("without-key")
	b.open("about:blank") // a live page would keep the server from closing
}
