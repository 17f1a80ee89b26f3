package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-run/reprise/internal/dose"
	"github.com/reprise-run/reprise/internal/lint"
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
		return errors.New("no test uses internal/dose")
	}
	failures := make([]error, len(packages))
	var lanes sync.WaitGroup
	for _, heavy := range []bool{true, false} {
		lanes.Go(func() {
			for i, p := range packages {
				if p.Heavy == heavy {
					failures[i] = test(p, flags)
				}
			}
		})
	}
	lanes.Wait()
	return errors.Join(failures...)
}

// test prints the output of a package in one piece. It turns off vet, which the quick run has
// done, and the cache of results, because full doses take new seeds.
func test(p lint.DosedPackage, flags []string) error {
	pattern := "^(" + strings.Join(p.Tests, "|") + ")$"
	cmd := exec.Command("go", slices.Concat([]string{"test", "-tags=long", "-vet=off", "-count=1", "-timeout=30m", "-run", pattern}, flags, []string{"."})...)
	cmd.Dir = p.Dir
	cmd.Env = append(cmd.Environ(), dose.Switch+"=1")
	out, err := cmd.CombinedOutput()
	fmt.Printf("%s", out)
	if err != nil {
		return fmt.Errorf("test %s: %w\nTo repeat it: %s=1 go test -run '%s' ./%s", p.Dir, err, dose.Switch, pattern, p.Dir)
	}
	return nil
}
