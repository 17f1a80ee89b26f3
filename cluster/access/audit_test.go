package access

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
)

// records reads an audit log.
func records(t *testing.T, path string) (all []Record) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		var r Record
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			t.Errorf("%v in %q", err, lines.Text())
		}
		all = append(all, r)
	}
	return all
}

// Programs read the log, so its names stay.
func TestRecordForm(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	a, err := openAudit(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2026, 1, 2, 3, 4, 5, 6000, time.UTC)
	a.add(Record{Time: at, Caller: "alice", Address: "10.0.0.1:5", Call: "/S/StartInstance", TaskHub: "orders", Subject: api.Subject{Instance: "order-42"}, Result: "ok", Seconds: 0.25})
	a.add(Record{Time: at, Address: "10.0.0.1:5", Call: "/S/RemoveNode", Subject: api.Subject{Node: strings.Repeat("x", 1000)}, Result: "unauthenticated", More: 7})
	if err := a.close(); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(path)
	want := `{"time":"2026-01-02T03:04:05.000006Z","caller":"alice","address":"10.0.0.1:5","call":"/S/StartInstance","taskHub":"orders","instance":"order-42","result":"ok","seconds":0.25}
{"time":"2026-01-02T03:04:05.000006Z","address":"10.0.0.1:5","call":"/S/RemoveNode","node":"` + strings.Repeat("x", maxAuditText) + `","result":"unauthenticated","seconds":0,"more":7}
`
	if string(got) != want || err != nil {
		t.Errorf("%s%v", got, err)
	}
}

// The log has a bounded number of files of bounded size, and continues after a restart.
func TestRotation(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "audit.log")
	n := 0
	for range 2 {
		a, err := openAudit(path, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		a.limit = 1000
		for range 50 {
			n++
			a.add(Record{Result: fmt.Sprint(n)})
		}
		if err := a.close(); err != nil {
			t.Fatal(err)
		}
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != auditFiles+1 {
		t.Errorf("%v, %v", files, err)
	}
	for i := range auditFiles + 1 {
		name := path
		if i > 0 {
			name = fmt.Sprintf("%s.%d", path, i)
		}
		found := records(t, name)
		for j := range found { // the newest is last in the first file
			if found[len(found)-1-j].Result != fmt.Sprint(n) {
				t.Fatalf("%s, line %d: %+v, want %d", name, len(found)-j, found[len(found)-1-j], n)
			}
			n--
		}
	}
}

// A call counts although its record cannot be written. When that is possible again, records come.
func TestAuditOnFullDisk(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	var said bytes.Buffer
	a, err := openAudit(path, slog.New(slog.NewTextHandler(&said, nil)))
	if err != nil {
		t.Fatal(err)
	}
	broken, err := os.Open(path) // for reading only
	if err != nil {
		t.Fatal(err)
	}
	works := a.file
	a.file = broken
	a.add(Record{Result: "1"})
	a.add(Record{Result: "2"})
	a.file = works
	a.add(Record{Result: "3"})
	if err := errors.Join(a.close(), broken.Close()); err != nil {
		t.Error(err)
	}
	if found := records(t, path); len(found) != 1 || a.failures() != 2 || strings.Count(said.String(), "no audit record") != 1 {
		t.Errorf("%+v, %d failures\n%s", found, a.failures(), said.String())
	}
}

// Somebody who may not change anything cannot push the records of others out of the audit log.
func TestDeniedCallsKeepRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // all calls come in the same second
		dir := t.TempDir()
		path, log := filepath.Join(dir, "access.yaml"), filepath.Join(dir, "audit.log")
		token := file(t, path, "{orders: read}")
		c := open(t, Config{File: path, Audit: log})
		c.audit.limit = 10_000
		c.audit.add(Record{Caller: "bob", Call: "evidence"})
		for range 2000 {
			_, a, err := c.Admit(t.Context(), Call{Credentials: Credentials{Token: token}, Method: "Start", Needs: api.Need{Role: api.RoleOperate}, TaskHub: "orders"})
			if err == nil {
				t.Fatal("allowed")
			}
			a.End("denied", api.Subject{Instance: strings.Repeat("<", maxAuditText)})
		}
		files, err := filepath.Glob(log + "*")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range files {
			if text, err := os.ReadFile(name); err == nil && strings.Contains(string(text), "evidence") {
				return
			}
		}
		t.Errorf("the record is gone from %v", files)
	})
}
