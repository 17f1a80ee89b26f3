package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/stores"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/rowpage"
)

// backupBackend has one partition with one row.
type backupBackend struct{}

func (backupBackend) BeginBackup(context.Context) (cluster.Cut, error) {
	return cluster.Cut{Number: 1, Cluster: "c", FormatLevel: 2, Partitions: []cluster.CutPartition{
		{ID: 1, Slots: []layout.SlotRange{{First: 0, Last: history.Slots - 1}}, Node: "n1", Epoch: 3},
	}}, nil
}

func (backupBackend) ReadBackup(context.Context, cluster.BackupRead) (cluster.BackupPage, error) {
	key := []byte("\x00\x00\x00\x01\x02key")
	rows := rowpage.Append(nil, key, []byte("value"))
	return cluster.BackupPage{Rows: rows, Sum: sha256.Sum256(rows), Size: len(rows), Last: key}, nil
}

func (backupBackend) EndBackup(context.Context, uint64) {}

// inPlaces runs a test with a directory and with a bucket.
func inPlaces(t *testing.T, test func(t *testing.T, place string)) {
	t.Run("directory", func(t *testing.T) { test(t, filepath.Join(t.TempDir(), "backups")) })
	t.Run("S3", func(t *testing.T) { test(t, serveBucket(t)+"/backups") })
}

// serveBucket returns the address of an empty bucket.
func serveBucket(t *testing.T) string { return serveBusyBucket(t, new(atomic.Bool)) }

// serveBusyBucket refuses one request whenever busy is set, in a way that the client library does not retry.
func serveBusyBucket(t *testing.T, busy *atomic.Bool) string {
	storage := s3mem.New()
	if err := storage.CreateBucket("bucket"); err != nil {
		t.Fatal(err)
	}
	bucket := gofakes3.New(storage).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if busy.Swap(false) {
			http.Error(w, "<Error><Code>OperationAborted</Code></Error>", http.StatusConflict)
			return
		}
		bucket.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": server.URL, "AWS_ENDPOINT_URL_S3": "", "AWS_S3_ADDRESSING_STYLE": "", "AWS_REGION": "us-east-1",
		"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	return "s3://bucket"
}

func TestCommandsSayThatTheyRetry(t *testing.T) {
	serve(t)
	var busy atomic.Bool
	place := serveBusyBucket(t, &busy)
	for _, c := range []struct {
		args []string
		code int
	}{
		{[]string{"restore", "--name", "n1", "--data-dir", t.TempDir(), "--from", place}, 3},
		{[]string{"backup", "--plain", "--to", place}, 0},
		{[]string{"backup", "verify", place}, 0},
		{[]string{"backup", "list", place}, 0},
		{[]string{"backup", "delete", place, "other"}, 3},
		{[]string{"hub", "read-archive", place}, 2},
	} {
		busy.Store(true)
		if got := try(t, "", c.args...); got.code != c.code || !strings.Contains(got.stderr, "retrying for up to 10 minutes") {
			t.Errorf("%q: %+v", c.args, got)
		}
	}
}

func TestReadStoredArchive(t *testing.T) {
	bucket := serveBucket(t)
	store, err := stores.Open(bucket)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	z := gzip.NewWriter(&file)
	if _, err := z.Write([]byte("{}\n")); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	head, tail := file.Bytes()[:12], file.Bytes()[12:]
	for name, data := range map[string][]byte{
		"day/whole.jsonl.gz": file.Bytes(), "day/large.jsonl.gz.00001": head, "day/large.jsonl.gz.00002-last": tail,
		"day/unfinished.jsonl.gz.00001": head, "day2/gap.jsonl.gz.00002-last": tail,
	} {
		if err := store.Put(t.Context(), name, data); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]struct{ code, lines int }{
		"day": {0, 2}, "day/whole.jsonl.gz": {0, 1}, "day/large.jsonl.gz": {0, 1}, "day/unfinished.jsonl.gz": {2, 0}, "day/*": {2, 0}, "day2": {7, 0},
	} {
		if got := try(t, "", "hub", "read-archive", bucket+"/"+name); got.code != want.code || got.stdout != strings.Repeat("{}\n", want.lines) {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
}

func TestBackup(t *testing.T) {
	serve(t)
	inPlaces(t, func(t *testing.T, place string) {
		command := func(code int, args ...string) outcome {
			t.Helper()
			got := try(t, "", args...)
			if got.code != code {
				t.Fatalf("%q: exit code %d, want %d\n%s", args, got.code, code, got.stderr)
			}
			return got
		}
		command(3, "backup", "verify", place)
		var first, second backup.Report
		for _, r := range []*backup.Report{&first, &second} {
			if err := json.Unmarshal([]byte(command(0, "backup", "--plain", "--to", place, "-o", "json").stdout), r); err != nil {
				t.Fatal(err)
			}
		}
		if first.Rows != 1 || first.CopiedBytes == 0 || second.CopiedBytes != 0 {
			t.Errorf("backups %+v and %+v", first, second)
		}
		if got := command(0, "backup", "verify", place); got.stdout != "Backup "+second.ID+" is intact: 1 rows, 15 bytes.\n" || got.stderr != "" {
			t.Errorf("verify: %+v", got)
		}
		command(0, "backup", "verify", place, first.ID)
		command(3, "backup", "verify", place, "other")
		if got := command(0, "backup", "list", place).stdout; strings.Count(got, "\n") != 3 || strings.Index(got, second.ID) > strings.Index(got, first.ID) {
			t.Errorf("list:\n%s", got)
		}
		if got := command(0, "backup", "--plain", "--to", place, "--keep", "2").stdout; !strings.Contains(got, "Deleted because of --keep: "+first.ID) {
			t.Errorf("--keep: %s", got)
		}
		command(0, "backup", "delete", place, second.ID)
		command(3, "backup", "delete", place, second.ID)
		if got := command(0, "backup", "list", place).stdout; strings.Count(got, "\n") != 2 {
			t.Errorf("after the deletion:\n%s", got)
		}
	})
}

func TestBackupErrors(t *testing.T) {
	serve(t)
	photos := t.TempDir()
	if err := os.WriteFile(filepath.Join(photos, "holiday.jpg"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	place := t.TempDir()
	if got := try(t, "", "backup", "--plain", "--to", place); got.code != 0 {
		t.Fatal(got.stderr)
	}
	for _, c := range []struct {
		args   string
		code   int
		stderr string
	}{
		{"backup", 2, "want a location for backups"},
		{"backup --to " + place, 2, "either --encrypt-to with a public key of age, or --plain"},
		{"backup --plain --to ftp://x", 2, "want a directory, or s3://BUCKET/FOLDER"},
		{"backup --plain --to s3://", 2, "want s3://BUCKET"},
		{"backup --plain --to " + photos, 5, "holiday.jpg; choose an empty location"},
		{"backup --plain --to " + photos + "/holiday.jpg/x", 7, "cannot use the storage"},
		{"backup --plain --to " + place + " --keep -1", 2, "negative"},
		{"backup --plain --to " + place + " --keep-all-for -1h", 2, "negative"},
		{"backup " + place, 2, "unknown command"},
		{"backup verify", 2, "accepts between 1 and 2"},
		{"backup verify " + place + " -o xml", 2, "json or table"},
		{"restore --from " + place, 2, "want the --name and the --data-dir"},
		{"restore --name n1 --data-dir " + place + "/x", 2, "want a location for backups"},
		{"restore --name n1 --data-dir " + place + "/x --from " + place + " --backup other", 3, "no such backup: other"},
	} {
		if got := try(t, "", strings.Fields(c.args)...); got.code != c.code || !strings.Contains(got.stderr, c.stderr) || got.stdout != "" {
			t.Errorf("%s: %+v, want exit code %d and %q", c.args, got, c.code, c.stderr)
		}
	}
	packs, err := filepath.Glob(place + "/data/c/*/*")
	if err != nil || len(packs) != 1 {
		t.Fatal(packs, err)
	}
	data, err := os.ReadFile(packs[0])
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)-5] ^= 1
	if err := os.WriteFile(packs[0], data, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := try(t, "", "backup", "verify", place); got.code != 7 || !strings.Contains(got.stderr, ", partition 1: ") || !strings.Contains(got.stderr, "no older backup is intact\n  Make the next backup with --full") {
		t.Errorf("a damaged backup: %+v", got)
	}
	// What must be done first is said before anything is read.
	got := try(t, "", "restore", "--resume", "--from", place, "--name", "n1", "--data-dir", t.TempDir())
	if got.code != 7 || !strings.HasPrefix(got.stderr, "Make sure that the old cluster does not run any more") || !strings.Contains(got.stderr, ", partition 1: ") {
		t.Errorf("restore a damaged backup: %+v", got)
	}
}

func (backupBackend) RecordBackup(context.Context, string) error { return nil }
