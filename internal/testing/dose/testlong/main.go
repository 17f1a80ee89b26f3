package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/lint"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(flags []string) error {
	tree, err := lint.Load(os.DirFS("."))
	if err != nil {
		return err
	}
	packages, findings := tree.DosedPackages()
	if len(findings) > 0 {
		return errors.New(findings[0].String())
	}
	if len(packages) == 0 {
		return errors.New("no test uses internal/testing/dose")
	}
	failures := make([]error, len(packages))
	taken := make([]atomic.Bool, len(packages))
	testAll := func(heavy bool) {
		for i, p := range packages {
			if p.Heavy == heavy && !taken[i].Swap(true) {
				failures[i] = test(p, flags)
			}
		}
	}
	var lanes sync.WaitGroup
	lanes.Go(func() { testAll(false) })
	testAll(true)
	testAll(false)
	lanes.Wait()
	return errors.Join(failures...)
}

// test prints the output of a package in one piece. It turns off vet, which CI runs
// apart, and the cache of results, because a hunt takes new seeds.
func test(p lint.DosedPackage, flags []string) error {
	pattern := "^(" + strings.Join(p.Tests, "|") + ")$"
	cmd := exec.Command("go", slices.Concat([]string{"test", "-tags=long", "-vet=off", "-count=1", "-timeout=30m", "-run", pattern}, flags, []string{"."})...)
	cmd.Dir = p.Dir
	setting := dose.Switch + "=" + dose.Hunt("1", "hunt")
	cmd.Env = append(cmd.Environ(), setting)
	began := time.Now()
	out, err := cmd.CombinedOutput()
	if state := cmd.ProcessState; state != nil {
		out = fmt.Appendf(bytes.TrimSuffix(out, []byte("\n")), "\t(with the build: %.0f s wall, %.0f s processor)\n",
			time.Since(began).Seconds(), (state.UserTime() + state.SystemTime()).Seconds())
	}
	fmt.Printf("%s", out)
	if err != nil {
		return fmt.Errorf("test %s: %w\nTo repeat a test: %s go test -tags=long -run NAME ./%s", p.Dir, err, setting, p.Dir)
	}
	return nil
}
