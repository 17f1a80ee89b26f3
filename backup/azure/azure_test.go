package azure

// These tests have the answers that Azurite cannot give. TestObjectStorage in e2e runs against Azurite.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"

	"github.com/reprise-run/reprise/internal/storeretry"
	"github.com/reprise-run/reprise/internal/testing/silence"
)

// environment names an account with a signature, and then sets more variables.
func environment(t *testing.T, more ...string) {
	for _, v := range append([]string{
		connectionVariable + "=", accountVariable + "=shop", endpointVariable + "=", keyVariable + "=", sasVariable + "=?sv=1&sig=SECRET\n",
		"AZURE_TOKEN_CREDENTIALS=AzureCLICredential", "PATH=", // so no test can ask a metadata service, or a real az
	}, more...) {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}

// served returns a store in the folder x, whose requests go to a handler.
func served(t *testing.T, handler http.HandlerFunc, variables ...string) *Store {
	t.Helper()
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	environment(t, append(variables, endpointVariable+"="+server.URL)...)
	s, err := open("azblob://box/x", server.Client().Transport.(*http.Transport))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestOpen(t *testing.T) {
	for _, c := range []struct{ address, variable, want, fails string }{
		{address: "azblob://box/", want: "https://shop.blob.core.windows.net/box "},
		{address: "azblob://b-1//a/./b/", want: "https://shop.blob.core.windows.net/b-1 a/b/"},
		{variable: endpointVariable + "=https://a.test/shop/", want: "https://a.test/shop/box "},
		{variable: connectionVariable + "=AccountName=other;AccountKey=a2V5;EndpointSuffix=test\r\n", want: "https://other.blob.test/box "},
		{variable: connectionVariable + "=BlobEndpoint=https://a.test;SharedAccessSignature=sig=SECRET", want: "https://a.test/box "},
		{address: "box", fails: "want azblob://CONTAINER"},
		{address: "azblob://", fails: "want azblob://CONTAINER"},
		{address: `azblob://box/a\b`, fails: "want azblob://CONTAINER"},
		{address: "azblob://shop.blob.core.windows.net/box", fails: accountVariable},
		{address: "azblob://box?sig=SECRET", fails: sasVariable},
		{variable: accountVariable + "=", fails: accountVariable},
		{variable: keyVariable + "=SECRET!", fails: keyVariable},
		{variable: sasVariable + "=https://a.test/box?sv=1&sig=SECRET", fails: sasVariable},
		{variable: endpointVariable + "=a.test", fails: endpointVariable},
		{variable: endpointVariable + "=https://a.test?sig=SECRET", fails: endpointVariable},
		{variable: connectionVariable + "=SECRET", fails: connectionVariable},
		{variable: connectionVariable + "=BlobEndpoint=a.test;SharedAccessSignature=sig=SECRET", fails: connectionVariable},
	} {
		environment(t, cmp.Or(c.variable, keyVariable+"="))
		s, err := Open(cmp.Or(c.address, "azblob://box")) // sends nothing
		if err == nil && s.url+" "+s.folder != c.want {
			t.Errorf("%+v: opened %s %s", c, s.url, s.folder)
		}
		if err != nil && (c.fails == "" || !errors.Is(err, ErrAddress) || !tells(err, c.fails)) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// tells reports whether an error is one line with a text, and without a secret.
func tells(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text) && !strings.Contains(err.Error(), "SECRET") && !strings.Contains(err.Error(), "\n")
}

func TestList(t *testing.T) {
	item := func(name, more string) string {
		return "<Blob><Name>" + name + "</Name><Properties><Last-Modified>Sat, 01 Jan 2000 00:00:00 GMT</Last-Modified>" +
			"<Content-Length>1</Content-Length></Properties>" + more + "</Blob>"
	}
	page := func(items, next string) string {
		return "<EnumerationResults><Blobs>" + items + "</Blobs><NextMarker>" + next + "</NextMarker></EnumerationResults>"
	}
	first := page(item("x/", "")+item("x/a", "<Metadata><hdi_isfolder>true</hdi_isfolder></Metadata>")+item("x/a/1", ""), "empty")
	for last, want := range map[string]string{
		page(item("x/b", ""), ""):                 "a/1 b ",
		page(item("y", ""), ""):                   "a/1 error ",
		page("<Blob><Name>x/b</Name></Blob>", ""): "a/1 error ",
		"<html>Sign in</html>":                    "a/1 error ",
		"":                                        "a/1 error ",
	} {
		s := served(t, func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, map[string]string{"": first, "empty": page("", "last"), "last": last}[r.FormValue("marker")])
		})
		got := ""
		for o, err := range s.List(t.Context(), "") {
			if err != nil {
				o.Name = "error"
			}
			got += o.Name + " "
		}
		if got != want {
			t.Errorf("with the last page %q: %q, want %q", last, got, want)
		}
	}
}

func TestBrokenReadGoesOn(t *testing.T) {
	s := served(t, func(w http.ResponseWriter, r *http.Request) {
		var from int
		if _, err := fmt.Sscanf(r.Header.Get("x-ms-range"), "bytes=%d-", &from); err != nil {
			t.Error(err)
		}
		w.Header().Set("Content-Length", fmt.Sprint(4-from))
		w.WriteHeader(http.StatusPartialContent)
		fmt.Fprint(w, "abcd"[from:from+1])
		w.(http.Flusher).Flush()
	})
	if got, err := s.Get(t.Context(), "a", 1, 99); string(got) != "bcd" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

func TestFailures(t *testing.T) {
	ctx := policy.WithRetryOptions(t.Context(), policy.RetryOptions{MaxRetries: -1})
	for _, c := range []struct {
		status     int // 0: the connection breaks
		code, want string
	}{
		{0, "", "/box/x"},
		{404, "", "answers 404"}, // of a gateway, so the blob may exist
		{404, "ContainerNotFound", "create the container"},
		{403, "AuthenticationFailed", sasVariable},
		{409, "BlobArchived", "archive tier"},
		{400, "InvalidHeaderValue", `"InvalidHeaderValue": The value is wrong`},
	} {
		s := served(t, func(w http.ResponseWriter, _ *http.Request) {
			if c.status == 0 {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("x-ms-error-code", c.code)
			w.WriteHeader(c.status)
			if c.code != "" {
				fmt.Fprint(w, "\ufeff<?xml version=\"1.0\" encoding=\"utf-8\"?><Error><Message>The value is wrong.\nRequestId:1</Message><QueryParameterValue>SECRET</QueryParameterValue></Error>")
			}
		})
		_, err := s.Get(ctx, "a", 0, 1)
		for _, err := range []error{err, s.Put(ctx, "a", nil), s.Delete(ctx, "a")} {
			if !tells(err, c.want) || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%+v: %v", c, err)
			}
		}
	}
}

func TestEntraID(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("a shell script stands in for az")
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "az"), []byte("#!/bin/sh\necho '{\"accessToken\": \"token\", \"expires_on\": 4000000000}'\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	s := served(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer token" || r.Header.Get("Content-MD5") == "" {
			t.Errorf("the request has %v", r.Header)
		}
		w.WriteHeader(http.StatusCreated)
	}, sasVariable+"=", "PATH="+dir)
	if err := s.Put(t.Context(), "a", []byte("a")); err != nil {
		t.Error(err)
	}
}

// The stand-in for az hands out a token that has expired, fails once, and then works.
func TestFailedRenewal(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("a shell script stands in for az")
	}
	dir := t.TempDir()
	script := `#!/bin/sh
if [ ! -e "$0.1" ]; then : >"$0.1"; echo '{"accessToken": "old", "expires_on": 1000000000}'
elif [ ! -e "$0.2" ]; then : >"$0.2"; exit 1
else echo '{"accessToken": "new", "expires_on": 4000000000}'; fi
`
	if err := os.WriteFile(filepath.Join(dir, "az"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	s := served(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusCreated) }, sasVariable+"=", "PATH="+dir)
	retries := 0
	ctx := storeretry.WithListener(policy.WithRetryOptions(t.Context(), policy.RetryOptions{MaxRetries: -1}), func(error) { retries++ })
	if err := errors.Join(s.Put(ctx, "a", nil), s.Put(ctx, "a", nil)); err != nil || retries != 1 {
		t.Errorf("after %d retries: %v", retries, err)
	}
}

func TestSilentConnection(t *testing.T) {
	environment(t, endpointVariable+"=http://127.0.0.1")
	silence.Run(t, func(network *http.Transport) (silence.Store, error) { return open("azblob://box", network) })
}

// A service that embeds a node, or makes backups to a directory, pays for no SDK of a store.
func TestServicesDoNotLinkTheSDK(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "..", "../../embedded", "../../worker", "../../reprisetest", "../../examples/embedded").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "/cluster/internal/archive\n") {
		t.Fatalf("list the packages of a node: %v\n%s", err, out)
	}
	for p := range strings.FieldsSeq(string(out)) {
		if strings.HasPrefix(p, "github.com/Azure") || strings.HasPrefix(p, "github.com/minio/minio-go") {
			t.Errorf("%s is among the dependencies", p)
		}
	}
}
