//go:build long

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/backup/s3"
	"github.com/reprise-run/reprise/backup/storetest"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// startSeaweedFS starts a real S3 server with the bucket "box", and names it in the environment. It listens on loopback
// and sends no telemetry. The key is static, and the library is told to ask no metadata service.
func startSeaweedFS(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("weed"); err != nil && os.Getenv("CI") == "" {
		t.Skip("NOT TESTED: weed, the program of SeaweedFS, is not installed")
	}
	dir := t.TempDir()
	const identities = `{"identities": [{"name": "test", "credentials": [{"accessKey": "key", "secretKey": "secret"}], "actions": ["Read", "Write", "List"]}]}`
	first, err := freeaddr.Ports(8)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	args := strings.Fields(`server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.raftHashicorp -master.volumeSizeLimitMB=64
		-volume.max=32 -volume.minFreeSpace=0 -filer.localSocket=filer.sock -s3 -s3.config=s3.json -s3.localSocket=s3.sock -s3.port.iceberg=0`)
	for i, part := range []string{"s3", "filer", "master", "volume"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", part, first+i), fmt.Sprintf("-%s.port.grpc=%d", part, first+4+i))
		// No flag moves these sockets, and a killed server leaves them.
		t.Cleanup(func() { _ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", part, first+4+i)) })
	}
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), "weed", args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, []string{"HOME=" + dir}, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _ = cmd.Wait(); t.Failed() { // the end of the test has killed it
			t.Log(log.String())
		}
	})
	address := func(i int) string { return fmt.Sprintf("http://127.0.0.1:%d", first+i) }
	eventually(t, "SeaweedFS makes the bucket", func() bool {
		made, err := http.Post(address(1)+"/buckets/box/", "", nil)
		return err == nil && made.Body.Close() == nil && made.StatusCode == http.StatusCreated
	})
	eventually(t, "SeaweedFS speaks S3", func() bool {
		answer, err := http.Get(address(0))
		return err == nil && answer.Body.Close() == nil
	})
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": address(0), "AWS_ENDPOINT_URL_S3": "", "AWS_S3_ADDRESSING_STYLE": "", "AWS_REGION": "", "AWS_DEFAULT_REGION": "",
		"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
}

// TestSeaweedFS makes encrypted backups in S3, and restores the last one.
func TestSeaweedFS(t *testing.T) {
	dose.ProofOnly(t, "builds the program, and starts SeaweedFS")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	startSeaweedFS(t)
	store, err := s3.Open("s3://box/a b+c=ü")
	must(err)
	storetest.Run(t, store)

	//lint:ignore SA1019 most users have keys of this kind
	key, err := age.GenerateX25519Identity()
	must(err)
	identity := filepath.Join(t.TempDir(), "backup.key")
	must(os.WriteFile(identity, []byte(key.String()), 0o600))
	n := newNode(t, "n1", "--samples", "--partitions", "1")
	n.start(t)
	c := n.client()
	const place = "s3://box/backups"
	backUp := []string{"backup", "--to", place, "--keep", "1", "--encrypt-to", key.Recipient().String()}
	for i, city := range []string{"Oslo", "Tokyo"} {
		c.run(t, "start", "hello", "--id", city, "--input", `["`+city+`"]`, "--wait").want(t, 0, `["Hello, `+city+`!"]`+"\n")
		if r := ask[backup.Report](t, c, backUp...); len(r.Deleted) != i || !r.Encrypted {
			t.Errorf("backup %d: %+v", i, r)
		}
	}
	c.run(t, "backup", "--to", place, "--plain").want(t, 5, "", "only encrypted backups")
	command{env: append([]string{"AWS_SECRET_ACCESS_KEY=wrong"}, c.env...)}.run(t, backUp...).want(t, 7, "", "AWS_SECRET_ACCESS_KEY")

	n.kill(t)
	must(os.RemoveAll(n.dir))
	if o := c.run(t, "restore", "--from", place, "--identity", identity, "--name", n.name, "--data-dir", n.dir); o.code != 0 {
		t.Fatalf("restore: %+v", o)
	}
	n.start(t)
	c.run(t, "wait", "Tokyo").want(t, 0, `["Hello, Tokyo!"]`+"\n")
	c.run(t, "start", "hello", "--input", "[]").want(t, 5, "", "paused")
}
