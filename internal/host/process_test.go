//go:build long && unix

package host

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/layout"
)

// hostProcess is the real command, with a scripted guest.
type hostProcess struct {
	*scripted
	cmd   *exec.Cmd
	input io.Closer
	ended chan struct{} // closed when no process has the host's output open any more
}

func startProcess(t *testing.T, address string, command ...string) *hostProcess {
	t.Helper()
	hostIn, input, inErr := os.Pipe()
	output, hostOut, outErr := os.Pipe()
	if inErr != nil || outErr != nil {
		t.Fatal(inErr, outErr)
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Env = hostIn, hostOut, []string{"REPRISE_ADDRESS=" + address, "HOME=" + t.TempDir()}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = hostIn.Close(), hostOut.Close()
	t.Cleanup(func() { _, _, _ = input.Close(), cmd.Process.Kill(), cmd.Wait() }) // it may have ended
	frames, copied := io.Pipe()
	p := &hostProcess{newScripted(t, frames, input), cmd, input, make(chan struct{})}
	go func() {
		_, _ = io.Copy(copied, output)
		_, _ = copied.Close(), output.Close()
		close(p.ended)
	}()
	return p
}

func (p *hostProcess) awaitEnd() {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(scriptPatience):
		p.t.Fatal("the host still runs")
	}
}

func TestTheCommand(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "reprise")
	if out, err := exec.Command("go", "build", "-o", binary, "../../cmd/reprise").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	node := startEmptyNode(t, reprise.NewRegistry())
	greeted := func(t *testing.T, command ...string) *hostProcess {
		t.Helper()
		p := startProcess(t, node.APIAddr(), command...)
		if f := p.hello(layout.Release, ""); f.Err != nil {
			t.Fatal(f.Err.Message)
		}
		return p
	}

	t.Run("it refuses another release and wrong settings", func(t *testing.T) {
		for _, c := range []struct{ version, settings, want string }{
			{layout.Release + "1.0", "", fmt.Sprintf(`the package has release "%s1.0", but its host, the command reprise, has release %[1]q`, layout.Release)},
			{layout.Release, `{"addresses": ["127.0.0.1"]}`, "want host:port"},
			{layout.Release, `{"payloadKey": "short"}`, "payload keys"},
			{layout.Release, `{"hub": "x"}`, `"hub" is unknown`},
		} {
			p := startProcess(t, node.APIAddr(), binary, "host")
			if f := p.hello(c.version, c.settings); f.Err == nil || !strings.Contains(f.Err.Message, c.want) {
				t.Errorf("got %+v; want %s", f.Err, c.want)
			}
			p.ask("status", `{"id": "a"}`, "").fails("invalid")
		}
	})

	t.Run("the guest's death is no result", func(t *testing.T) {
		const once = `{"activities": [{"name": "lost", "options": {"retry": {"attempts": 1}}}]}`
		dying := greeted(t, binary, "host")
		dying.serve("", once)
		dying.job("lost", "lost", "")
		first := dying.next("attempt")
		_ = dying.input.Close()
		dying.awaitEnd()
		next := greeted(t, binary, "host")
		next.serve("", once)
		again := next.next("attempt")
		if infoOf(again, "key") != infoOf(first, "key") {
			t.Errorf("got %v after %v", again.Info, first.Info)
		}
		next.answer(again, returnOf("1"))
		next.ask("result", `{"id": "lost"}`, "").gives("1")
	})

	t.Run("signals stop the worker, and not the host", func(t *testing.T) {
		p := greeted(t, binary, "host")
		serving, _ := p.serve("", workBinding)
		for i, signal := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGINT} {
			result := p.job(fmt.Sprint("stop-", i), "work", "")
			attempt := p.next("attempt")
			if err := p.cmd.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			p.next("stopping")
			p.answer(attempt, returnOf("1"))
			serving.value()
			serving, _ = p.serve("", workBinding) // for the last turn of the job
			result.gives("1")
		}
		_ = p.input.Close()
		if err := p.cmd.Wait(); err != nil {
			t.Error(err)
		}
	})

	t.Run("it ends with its parent, although its input stays open", func(t *testing.T) {
		p := greeted(t, "/bin/sh", "-c", `"$0" host; true`, binary)
		if err := p.cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		p.awaitEnd()
	})
}
