//go:build long

package s3

import (
	"errors"
	"net/url"
	"slices"
	"strings"
	"testing"
)

func TestEndpointVariables(t *testing.T) {
	for _, c := range []struct{ general, forS3, want string }{
		{"", "", "https://s3.amazonaws.com"},
		{"http://a.test:9000/", "", "http://a.test:9000"},
		{" HTTPS://a.test//storage/v1/s3/\r\n", "", "https://a.test/storage/v1/s3"},
		{"http://a.test/a", "https://b.test/b", "https://b.test/b"},
		{"https://a.test/b-1/", "", "https://a.test"},
		{"https://[::1]:9000/b-12", "", "https://[::1]:9000/b-12"},
		{"a.test:9000", "", `AWS_ENDPOINT_URL is "a.test:9000": begin it with https://, or with http://`},
		{"http://a.test", "127.0.0.1:9000", `AWS_ENDPOINT_URL_S3 is "127.0.0.1:9000": begin it with https://`},
		{"s3://a.test", "", `AWS_ENDPOINT_URL is "s3://a.test": want a URL like`},
		{"key:secret@a.test", "", `AWS_ENDPOINT_URL is "…@a.test": want a URL like`},
	} {
		t.Setenv("AWS_ENDPOINT_URL", c.general)
		t.Setenv("AWS_ENDPOINT_URL_S3", c.forS3)
		e, err := endpointOf("b-1")
		if err == nil && e.String() != c.want || err != nil && !(errors.Is(err, ErrAddress) && strings.Contains(err.Error(), c.want)) {
			t.Errorf("%q, %q: %v, %v; want %s", c.general, c.forS3, e, err, c.want)
		}
	}
}

// An endpoint has the host and the names in the path of its text, and is the same when it is read again.
func FuzzEndpoint(f *testing.F) {
	for _, text := range []string{"https://a.test", "http://[::1]:9/a//b/", "http://a/%2F%20?x#y", "a:9000"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e, err := parseEndpoint(text)
		if err != nil {
			return
		}
		u, err := url.Parse(text)
		if err != nil || e.host != u.Host || e.path+"/" != "/"+cleanFolder(u.Path) {
			t.Errorf("%q is %#v, %v", text, e, err)
		}
		if strings.Contains(e.host, "%") { // package url does not read every zone that it writes
			return
		}
		if again, err := parseEndpoint(e.String()); err != nil || again != e {
			t.Errorf("%q is %#v, and then %#v, %v", text, e, again, err)
		}
	})
}

// The first folder is the one that was typed, and the last one is clean.
func FuzzAddress(f *testing.F) {
	for _, folder := range []string{"", "x", "/x", "/x//y/", "./x/../y", "..", "a b+c%"} {
		f.Add(folder)
	}
	f.Fuzz(func(t *testing.T, folder string) {
		bucket, folders, err := parseAddress("s3://b-1/" + folder)
		if err != nil || bucket != "b-1" {
			t.Fatalf("%q: bucket %q, %v", folder, bucket, err)
		}
		typed := strings.TrimRight(folder, "/")
		if typed != "" {
			typed += "/"
		}
		if folders[0] != typed || slices.Index(folders, cleanFolder(folder)) != len(folders)-1 {
			t.Errorf("%q can mean %q", folder, folders)
		}
	})
}

// cleanFolder is a second opinion on path.Clean.
func cleanFolder(folder string) string {
	var names []string
	for name := range strings.SplitSeq(folder, "/") {
		switch name {
		case "", ".":
		case "..":
			names = names[:max(0, len(names)-1)]
		default:
			names = append(names, name+"/")
		}
	}
	return strings.Join(names, "")
}
