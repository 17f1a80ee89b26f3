//go:build long

package journeys

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/examples/agent/model"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

// examples/agent is killed while it waits for an approval, and again in the middle of its answer. The model
// words the second answer differently. The page ends with only that one, and is not loaded again.
func TestAgent(t *testing.T) {
	dose.ProofOnly(t, "builds and starts a program, and a browser")
	findBrowser(t)
	const half = "Order 42 is refunded. You will "
	var stopped atomic.Bool
	provider := httptest.NewServer(&model.Mock{Limit: 10, Window: time.Second, Pace: func(ctx context.Context, said string) error {
		if strings.HasSuffix(said, half) && !stopped.Swap(true) {
			<-ctx.Done() // until the caller dies
		}
		return ctx.Err()
	}})
	t.Cleanup(provider.Close)
	url, start := buildAgent(t, provider.URL)
	kill := start()

	const question = "Please refund order 42. <b>Now</b> <script>document.title = 1</script>"
	b := browse(t, url)
	eval[bool](b, "window.marked = true")
	eval[string](b, "document.querySelector('#question').value = %q", question)
	b.click("#ask")
	b.sees(".approval", "refund(42)")
	b.looksRight()
	kill()
	b.sees("footer", "Reconnecting")
	kill = start()
	b.click(".approval button")

	b.sees("main", "Here is where we are. "+strings.TrimSpace(half))
	kill()
	b.sees("footer", "Reconnecting")
	start()

	want := []string{
		question,
		"All right. Let me look up order 42.",
		"find_order(42) → Order 42 is a lamp for 35 euros.",
		"Thank you for waiting. Order 42 is a lamp for 35 euros. I can refund it if a person agrees.",
		"refund(42) → Order 42 is refunded.",
		"All right. " + half + "get a mail with all the details in a few minutes. If anything in it is not as you expect, " +
			"write to me again with the number of the order, and I will look into it. Have a good day!",
	}
	// A second window reads the run from its beginning.
	for _, page := range []*tab{b, b.another(eval[string](b, "location.href"))} {
		page.sees("footer", "Completed")
		if got := strings.Split(eval[string](page, "document.querySelector('main').innerText"), "\n\n"); !slices.Equal(got, want) {
			t.Errorf("the page shows\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	if !eval[bool](b, "window.marked === true") {
		t.Error("the page was loaded again")
	}
}

// buildAgent builds examples/agent. start runs it, always with the same address and data; kill sends it SIGKILL.
func buildAgent(t *testing.T, modelURL string) (url string, start func() (kill func())) {
	dir := t.TempDir()
	program := releases.Program(t, "examples/agent")
	addr, err := freeaddr.Loopback()
	must(t, err)
	url = "http://" + addr
	return url, func() func() {
		cmd := exec.Command(program, "-data", filepath.Join(dir, "data"), "-http", addr, "-api", "127.0.0.1:0", "-model", modelURL)
		cmd.Stderr = t.Output()
		must(t, cmd.Start())
		kill := func() {
			if cmd.ProcessState == nil {
				must(t, cmd.Process.Kill())
				_ = cmd.Wait() // it reports the signal
			}
		}
		t.Cleanup(kill)
		eventually(t, "the agent serves its page", func() (bool, any) {
			resp, err := http.Get(url)
			return err == nil && resp.Body.Close() == nil, err
		})
		return kill
	}
}
