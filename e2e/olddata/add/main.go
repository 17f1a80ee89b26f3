package main

import (
	"archive/zip"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/reprise-run/reprise/e2e/olddata"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run ./e2e/olddata/add RELEASE")
		os.Exit(2)
	}
	if err := add(context.Background(), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func add(ctx context.Context, name string) (err error) {
	all, err := releases.List()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(r releases.Release) bool { return r.Name == name })
	if i < 0 {
		return fmt.Errorf("docs/reference/releases.md does not list release %q", name)
	}
	root, err := releases.Root()
	if err != nil {
		return err
	}
	source := filepath.Join(root, "e2e", "olddata")
	archive := filepath.Join(source, "testdata", name+".zip")
	if _, err := os.Stat(archive); err == nil {
		return fmt.Errorf("%s exists already", archive)
	}
	work, err := os.MkdirTemp("", "olddata-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	checkout, data, program := filepath.Join(work, "checkout"), filepath.Join(work, "data"), filepath.Join(work, "fill")
	saved := filepath.Join(work, "saved")
	if err := errors.Join(os.Mkdir(checkout, 0o755), os.Mkdir(data, 0o755), os.Mkdir(saved, 0o755)); err != nil {
		return err
	}
	if err := build(ctx, all[i], source, checkout, program); err != nil {
		return fmt.Errorf("build fill with release %s: %w", name, err)
	}
	if err := fillAndKill(ctx, program, data); err != nil {
		return fmt.Errorf("run fill: %w", err)
	}
	if err := splitOffBackup(data, saved); err != nil {
		return err
	}
	return errors.Join(pack(data, archive), pack(saved, filepath.Join(source, "testdata", name+"-backup.zip")))
}

// build builds today's program fill with the code of a release.
func build(ctx context.Context, r releases.Release, source, checkout, program string) error {
	if err := releases.Checkout(ctx, r.Commit, checkout); err != nil {
		return err
	}
	target := filepath.Join(checkout, "e2e", "olddata")
	if err := os.RemoveAll(target); err != nil {
		return err
	}
	if err := os.CopyFS(target, os.DirFS(source)); err != nil {
		return err
	}
	// With these settings, the build shares its cache with the tests that build a release.
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", program, "./e2e/olddata/fill")
	cmd.Dir, cmd.Stderr, cmd.Env = checkout, os.Stderr, append(os.Environ(), "CGO_ENABLED=0")
	return cmd.Run()
}

func fillAndKill(ctx context.Context, program, dir string) error {
	cmd := exec.CommandContext(ctx, program)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return errors.Join(errors.New("it has ended before it was ready"), cmd.Wait())
	}
	if err := cmd.Process.Kill(); err != nil {
		return err
	}
	var killed *exec.ExitError
	if err := cmd.Wait(); !errors.As(err, &killed) {
		return err
	}
	return nil
}

// splitOffBackup moves the backup to another directory, which also gets the facts.
func splitOffBackup(from, to string) error {
	return errors.Join(
		os.Rename(filepath.Join(from, olddata.BackupDir), filepath.Join(to, olddata.BackupDir)),
		os.Link(filepath.Join(from, olddata.FactsFile), filepath.Join(to, olddata.FactsFile)),
	)
}

// pack writes an archive. It leaves out the reserves, which only take up space.
func pack(dir, archive string) error {
	for _, node := range olddata.Nodes {
		if err := os.Remove(filepath.Join(dir, node, "reserve")); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	if err := errors.Join(w.AddFS(os.DirFS(dir)), w.Close()); err != nil {
		return fmt.Errorf("pack %s: %w", dir, err)
	}
	return os.WriteFile(archive, packed.Bytes(), 0o644)
}
