package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

var (
	oldBuild = flag.String("old", "", "commit or test binary to compare with")
	newBuild = flag.String("new", "", "commit or test binary; default: the working tree")
	oldFlags = flag.String("oldflags", "", "flags for the old build only, separated by spaces")
	newFlags = flag.String("newflags", "", "flags for the new build only, separated by spaces")
	added    = flag.String("add", "", "files of the working tree to add to a commit before it is built, separated by commas")
	pattern  = flag.String("bench", "W1$", "benchmarks to run, as for go test")
	rounds   = flag.Int("pairs", 6, "runs of each build; a verdict needs at least 5")
	units    = flag.String("figures", "orch/s,p50-ms,p99-ms,cpu-s/1000,rss-MB,%-of-a-core", "figures to show, or all")
	timeout  = flag.Duration("timeout", 15*time.Minute, "limit for one run or compilation")
)

func main() {
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "Usage: compare -old=COMMIT [flags] [-- flags of the benchmarks, such as -duration=3s]")
		flag.PrintDefaults()
	}
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := compare(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context) (err error) {
	if *oldBuild == "" {
		return errors.New("need a commit or a test binary to compare with\nSet -old=HEAD~1, or run: make compare OLD=HEAD~1")
	}
	if *rounds < 1 {
		return fmt.Errorf("-pairs is %d; a run needs at least 1, and a verdict 5", *rounds)
	}
	dir, err := os.MkdirTemp("", "compare-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	var commands [2][]string
	for i, side := range []struct{ name, build, flags string }{{"old", *oldBuild, *oldFlags}, {"new", *newBuild, *newFlags}} {
		binary, err := build(ctx, side.build, filepath.Join(dir, side.name))
		if err != nil {
			return fmt.Errorf("prepare the %s build: %w", side.name, err)
		}
		commands[i] = slices.Concat([]string{binary, "-test.run=^$", "-test.bench=" + *pattern, "-w0=false"}, flag.Args(), strings.Fields(side.flags))
	}
	runs := 0
	pairs, err := alternate(*rounds, func(side int) (string, error) {
		runs++
		fmt.Fprintf(os.Stderr, "run %d of %d: %s\n", runs, *rounds*2, strings.Join(commands[side], " "))
		return execute(ctx, "bench", commands[side]...)
	})
	if len(pairs) > 0 { // also after a failure, because they took long
		fmt.Print(table(pairs, strings.Split(*units, ",")))
	}
	return err
}

// alternate runs the old build (0) and the new one (1) n times each. They take turns at being
// first, so that a machine that slows down favours neither.
func alternate(n int, run func(side int) (string, error)) ([]pair, error) {
	var pairs []pair
	for i := range n {
		var p pair
		for _, side := range []int{i % 2, 1 - i%2} {
			output, err := run(side)
			if err != nil {
				return pairs, fmt.Errorf("run pair %d: %w", i+1, err)
			}
			if p[side] = parse(output); len(p[side]) == 0 {
				return pairs, fmt.Errorf("found no figures in pair %d; check -bench\n%s", i+1, output)
			}
		}
		pairs = append(pairs, p)
	}
	return pairs, nil
}

// build returns the test binary for a file, a commit or, for "", the working tree.
func build(ctx context.Context, what, dir string) (string, error) {
	if info, err := os.Stat(what); err == nil && info.Mode().IsRegular() {
		return filepath.Abs(what)
	}
	source, binary := ".", dir+".test"
	if what != "" {
		source = dir
		if _, err := execute(ctx, ".", "git", "archive", "--prefix="+filepath.Base(dir)+"/", "--output="+dir+".tar", what); err != nil {
			return "", fmt.Errorf("%q is not a file, and git cannot export it as a commit: %w", what, err)
		}
		if _, err := execute(ctx, filepath.Dir(dir), "tar", "-xf", dir+".tar"); err != nil {
			return "", err
		}
		if err := addFiles(dir, *added); err != nil {
			return "", fmt.Errorf("-add: %w", err)
		}
	}
	_, err := execute(ctx, source, "go", "test", "-c", "-vet=off", "-o", binary, "./bench")
	return binary, err
}

// addFiles copies a list of files to the same places below dir. So an old build can run a new benchmark.
func addFiles(dir, list string) error {
	for name := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		if !filepath.IsLocal(name) {
			return fmt.Errorf("%s is not a path from the root of the repository", name)
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// execute runs a command in a directory and returns its standard output.
func execute(ctx context.Context, dir string, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, *timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = dir, os.Stderr, 5*time.Second
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, errors.Join(err, ctx.Err()), output)
	}
	return string(output), nil
}
