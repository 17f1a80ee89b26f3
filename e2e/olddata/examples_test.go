//go:build long

package olddata

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

// examplesCommit is the oldest commit whose programs must compile.
const examplesCommit = "3ed47250855cd9b1c311fd8330a31a2d477659e8"

// printed has a part of the output of each example that ends by itself.
var printed = map[string]string{
	"aggregator":  "rome: 200 readings, 0.0 to 29.6, mean 13.6",
	"approval":    "approved: true",
	"bank":        "bob has 130",
	"callback":    "Ada is healthy",
	"chaining":    "order-1 is on its way in parcel 2",
	"children":    "failed in map[mars:",
	"durablehttp": "rendered: /films/1.mp4",
	"eternal":     "stopped after",
	"fanout":      "3 files, 208 lines, 774 words",
	"monitor":     "the job was done at poll",
	"query":       "bought for 14100 cents",
	"saga":        " 4], error: <nil>",
	"updates":     "sold to bob for 10700 cents",
	"versions":    "version 2.0: the lamp is in parcel 5",
}

// TestOldExamples builds the examples of an old commit with today's code, and runs them.
func TestOldExamples(t *testing.T) {
	dose.FullOnly(t, "it builds a program from the history")
	releases.NeedHistory(t)
	dir := t.TempDir()
	check(t, releases.Checkout(t.Context(), examplesCommit, dir, "examples"))
	program, names := buildExamples(t, dir)
	if len(names) != len(printed)+1 {
		t.Fatalf("found the examples %v", names)
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // the examples mostly wait
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			cmd := exec.CommandContext(ctx, program)
			cmd.Dir, cmd.Env, cmd.Stderr = filepath.Join(dir, "examples", name), append(os.Environ(), "EXAMPLE="+name), t.Output()
			if name == "embedded" {
				placeOrder(t, cmd)
				return
			}
			out, err := cmd.Output()
			if err != nil || !strings.Contains(string(out), printed[name]) {
				t.Errorf("%v; want %q in the output:\n%s", err, printed[name], out)
			}
		})
	}
}

// buildExamples builds one program that runs the example named in $EXAMPLE, because linking takes most of
// the time. An overlay shows the old files to the compiler, with another package clause, in place of today's.
func buildExamples(t *testing.T, dir string) (program string, names []string) {
	root, err := releases.Root()
	check(t, err)
	overlay := map[string]string{}
	goFiles := func(base string, visit func(file string)) {
		check(t, fs.WalkDir(os.DirFS(base), "examples", func(file string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(file, ".go") {
				visit(file)
			}
			return err
		}))
	}
	write := func(file string, source []byte) {
		copied := filepath.Join(dir, fmt.Sprint(len(overlay), strings.ReplaceAll(file, "/", "-")))
		check(t, os.WriteFile(copied, source, 0o644))
		overlay[filepath.Join(root, file)] = copied
	}
	goFiles(root, func(file string) { overlay[filepath.Join(root, file)] = "" })
	var imports, calls string
	goFiles(dir, func(file string) {
		source, err := os.ReadFile(filepath.Join(dir, file))
		check(t, err)
		source = bytes.Replace(source, []byte("package main\n"), []byte("package example\n"), 1)
		if name, ok := strings.CutSuffix(strings.TrimPrefix(file, "examples/"), "/main.go"); ok {
			source = append(source, "\nfunc Main() { main() }\n"...)
			names = append(names, name)
			imports += fmt.Sprintf("import %s \"github.com/reprise-run/reprise/examples/%[1]s\"\n", name)
			calls += fmt.Sprintf("%q: %[1]s.Main,\n", name)
		}
		write(file, source)
	})
	write("examples/main.go", fmt.Appendf(nil, "package main\nimport \"os\"\n%sfunc main() { map[string]func(){\n%s}[os.Getenv(\"EXAMPLE\")]() }\n", imports, calls))

	encoded, err := json.Marshal(map[string]any{"Replace": overlay})
	check(t, err)
	overlayFile, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "examples.exe")
	check(t, os.WriteFile(overlayFile, encoded, 0o644))
	build := exec.CommandContext(t.Context(), "go", "build", "-overlay", overlayFile, "-ldflags=-s -w", "-buildvcs=false", "-o", program, "./examples")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the old examples: %v\n%s", err, out)
	}
	return program, names
}

// placeOrder runs the example that is a web service. It places an order twice, which its reuse policy allows.
func placeOrder(t *testing.T, cmd *exec.Cmd) {
	addr, err := freeaddr.Loopback()
	check(t, err)
	cmd.Args = append(cmd.Args, "-name=n1", "-data="+t.TempDir(), "-http="+addr, "-api=127.0.0.1:0", "-peer=127.0.0.1:0", "-gossip=127.0.0.1:0")
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	defer func() {
		check(t, cmd.Process.Kill())
		t.Logf("the service has ended: %v", cmd.Wait())
	}()
	_, err = bufio.NewReader(out).ReadString('\n') // it says that it takes orders
	check(t, err)
	ask := func(method, path, body string, status int) string {
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+addr+path, strings.NewReader(body))
		check(t, err)
		resp, err := http.DefaultClient.Do(req)
		check(t, err)
		defer resp.Body.Close()
		answer, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != status {
			t.Fatalf("%s %s: %s: %s, %v", method, path, resp.Status, answer, err)
		}
		return string(answer)
	}
	var results [2]string
	for i := range results {
		ask(http.MethodPost, "/orders", `{"id":"order-1","customer":"ada","item":"lamp","cents":4200}`, http.StatusAccepted)
		results[i] = ask(http.MethodGet, "/orders/order-1?wait=1m", "", http.StatusOK)
	}
	if !strings.Contains(results[0], `"Completed"`) || results[1] != results[0] {
		t.Errorf("the order is %q; want it completed, twice the same", results)
	}
}
