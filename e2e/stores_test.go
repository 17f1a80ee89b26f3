//go:build long

package e2e

import (
	"bufio"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/backup/azure"
	"github.com/reprise-run/reprise/backup/storetest"
	"github.com/reprise-run/reprise/e2e/javascript"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

const azuriteKey = "dGhlIGtleSBvZiBhIHRlc3Q="

// startAzurite starts the emulator of Azure Storage, and returns the endpoint of its account "shop".
func startAzurite(t *testing.T) string {
	t.Helper()
	cmd := javascript.Open(t, "..", "e2e/azurite").Command(t.Context(), "node_modules/.bin/azurite-blob",
		"--disableTelemetry", "--inMemoryPersistence", "--silent", "--blobHost", "127.0.0.1", "--blobPort", "0")
	cmd.Env, cmd.Stderr = []string{"AZURITE_ACCOUNTS=shop:" + azuriteKey}, os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test has killed it
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if _, address, ok := strings.Cut(lines.Text(), "http://"); ok {
			return "http://" + address + "/shop"
		}
	}
	t.Fatal("Azurite did not start")
	return ""
}

// TestObjectStorage backs a node up to Azure, restores it, and lets it write archives to Azure and S3.
func TestObjectStorage(t *testing.T) {
	dose.ProofOnly(t, "builds the program, and starts Azurite")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	endpoint := startAzurite(t)
	connection := "AccountName=shop;AccountKey=" + azuriteKey + ";BlobEndpoint=" + endpoint
	box, err := container.NewClientFromConnectionString(connection, "box", nil)
	must(err)
	_, err = box.Create(t.Context(), nil)
	must(err)
	signed, err := box.GetSASURL(sas.ContainerPermissions{Read: true, Write: true, Delete: true, List: true}, time.Now().Add(time.Hour), nil)
	must(err)
	_, signature, _ := strings.Cut(signed, "?")

	buckets := s3mem.New()
	must(buckets.CreateBucket("box"))
	amazon := httptest.NewServer(gofakes3.New(buckets).Server())
	defer amazon.Close()

	// All credentials are given, and both libraries are told to ask no metadata service.
	for name, value := range map[string]string{
		"AZURE_STORAGE_CONNECTION_STRING": "", "AZURE_STORAGE_SERVICE_ENDPOINT": endpoint, "AZURE_STORAGE_ACCOUNT": "shop",
		"AZURE_STORAGE_KEY": azuriteKey, "AZURE_TOKEN_CREDENTIALS": "EnvironmentCredential",
		"AWS_ENDPOINT_URL": amazon.URL, "AWS_ENDPOINT_URL_S3": "", "AWS_S3_ADDRESSING_STYLE": "", "AWS_REGION": "us-east-1",
		"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	for _, address := range []string{"azblob://box", "azblob://box/a b+c=ü"} {
		store, err := azure.Open(address)
		must(err)
		storetest.Run(t, store)
	}

	n := newNode(t, "n1", "--samples", "--partitions", "1")
	n.start(t)
	c := n.client()
	with := func(variables ...string) command { return command{env: append(variables, c.env...)} }
	succeeds := func(o outcome) string {
		t.Helper()
		if o.code != 0 {
			t.Fatalf("%+v", o)
		}
		return o.stdout
	}
	const place = "azblob://box/backups"
	hubs := []string{"azblob", "s3"} // named after the stores of their archives
	for i, by := range []command{with("AZURE_STORAGE_CONNECTION_STRING=" + connection), with("AZURE_STORAGE_KEY=", "AZURE_STORAGE_SAS_TOKEN="+signature)} {
		succeeds(c.run(t, "start", "hello", "--task-hub", hubs[i], "--id", "order", "--input", `["Tokyo"]`, "--wait"))
		if r := ask[backup.Report](t, by, "backup", "--plain", "--to", place, "--keep", "1"); len(r.Deleted) != i {
			t.Errorf("backup %d: %+v", i, r)
		}
	}
	with("AZURE_STORAGE_KEY=d3Jvbmc=").run(t, "backup", "--plain", "--to", place).want(t, 7, "", "AZURE_STORAGE_KEY")
	c.run(t, "backup", "--plain", "--to", "azblob://other").want(t, 7, "", "The specified container does not exist", "create the container")

	n.kill(t)
	must(os.RemoveAll(n.dir))
	succeeds(c.run(t, "restore", "--resume", "--from", place, "--name", n.name, "--data-dir", n.dir))
	n.start(t)

	c.run(t, "hub", "set", "--plain", "--archive", "ftp://box").want(t, 5, "", "azblob://CONTAINER")
	for _, hub := range hubs {
		succeeds(c.run(t, "hub", "set", hub, "--plain", "--archive", hub+"://box/archive", "--retain-completed", "1s", "--yes"))
		c.run(t, "hub", "read-archive", hub+"://box/nothing").want(t, 2, "", "no files of an archive")
		c.run(t, "hub", "read-archive", hub+"://other").want(t, 7, "", "create")
	}
	if !dose.Hunt(false, true) {
		return // the rest takes a minute; TestArchiveInStore has it in simulated time
	}
	time.Sleep(time.Minute) // until a new leader trusts its clock, and purges
	for _, hub := range hubs {
		eventually(t, "the order is purged", func() bool { return c.run(t, "status", "order", "--task-hub", hub).code == 3 })
		if got := succeeds(c.run(t, "hub", "read-archive", hub+"://box/archive/hub-"+hub)); !strings.Contains(got, "Hello, Tokyo!") {
			t.Errorf("the archive in %s has %q", hub, got)
		}
	}
}
