//go:build long

package durablehttp

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
)

// Headers of a request, by what they are about.
var (
	bodyHeaders    = []string{"Content-Type", "Content-Range", "Content-Digest", "Repr-Digest", "Digest"}
	requestHeaders = []string{
		"If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since", "If-Range", "If", "Range",
		"Idempotency-Key", "X-Idempotency-Key", "Repeatability-Request-Id", "X-Http-Method-Override",
	}
	downloadHeaders = []string{"If-None-Match", "If-Modified-Since", "If-Range", "Range"} // of those
	ownHeaders      = []string{"X-Tenant"}
	commonHeaders   = []string{"Accept"}
	allHeaders      = slices.Concat(bodyHeaders, requestHeaders, ownHeaders, commonHeaders)
)

func withAllHeaders(r Request) Request {
	r.Header = http.Header{}
	for _, name := range allHeaders {
		r.Header.Set(name, "x")
	}
	return r
}

func wantHeaders(t *testing.T, r received, want ...[]string) {
	t.Helper()
	got := slices.DeleteFunc(slices.Clone(allHeaders), func(name string) bool { return r.Header.Get(name) == "" })
	if !slices.Equal(got, slices.Concat(want...)) {
		t.Errorf("%s %s has %q, want %q", r.Method, r.URL, got, want)
	}
}

func TestHeadersOfRedirects(t *testing.T) {
	for _, c := range []struct {
		method   string
		statuses []int
		want     []string // besides those that do not depend on the kind of redirect
	}{
		{"PUT", []int{307}, slices.Concat(bodyHeaders, requestHeaders)},
		{"PUT", []int{308, 307}, slices.Concat(bodyHeaders, requestHeaders)},
		{"PUT", []int{303}, nil},
		{"PUT", []int{303, 307}, nil},
		{"POST", []int{302}, nil},
		{"POST", []int{307, 301}, nil},
		{"GET", []int{301}, requestHeaders},
		{"HEAD", []int{302}, requestHeaders},
		{"GET", []int{303}, downloadHeaders},
		{"GET", []int{303, 302}, downloadHeaders},
	} {
		for _, elsewhere := range []bool{false, true} {
			t.Run(fmt.Sprint(c.method, c.statuses, elsewhere), func(t *testing.T) {
				other := serve(t, status(200, ""))
				var answers []answer
				for i, code := range c.statuses {
					to := "/next"
					if elsewhere && i == len(c.statuses)-1 {
						to = other.URL
					}
					answers = append(answers, status(code, "", "Location", to))
				}
				s := serve(t, append(answers, status(200, ""))...)
				if resp, err := get(t, allowed(s, other), withAllHeaders(Request{Method: c.method, URL: s.URL})); err != nil || resp.Status != 200 {
					t.Fatalf("%+v, %v", resp, err)
				}
				wantHeaders(t, s.got()[0], allHeaders)
				if elsewhere {
					wantHeaders(t, other.got()[0], c.want, commonHeaders)
				} else {
					wantHeaders(t, s.got()[len(c.statuses)], c.want, ownHeaders, commonHeaders)
				}
			})
		}
	}
}

func TestHeadersOfPolls(t *testing.T) {
	for _, method := range []string{"PUT", "GET"} {
		for _, chosen := range [][]string{nil, {"if-match"}} {
			s := serve(t, status(202, "", "Location", "/op"), status(202, ""), status(307, "", "Location", "/moved"), status(200, ""))
			r := withAllHeaders(Request{Method: method, URL: s.URL, Polling: Polling{Header: chosen}})
			play(t, allowed(s), func(o *reprise.Orchestration) error {
				if _, err := Call(o, r); err != nil {
					return err
				}
				_, err := Call(o, r)
				return err
			})
			got, want := s.got(), slices.Concat(ownHeaders, commonHeaders)
			if chosen != nil {
				want = []string{"If-Match"}
			}
			wantHeaders(t, got[0], allHeaders)
			for _, poll := range got[1:4] {
				wantHeaders(t, poll, want)
			}
			wantHeaders(t, got[4], allHeaders) // the next call
		}
	}
}

// A rewind knows a recorded poll by its input, so that is the one of release 0.3.
func TestInputOfPollIsAsInEarlierReleases(t *testing.T) {
	s := serve(t, status(202, "", "Location", "/op"), status(200, ""))
	r := play(t, allowed(s), func(o *reprise.Orchestration) error {
		_, err := Call(o, Request{Method: "PUT", URL: s.URL, Header: http.Header{"If-Match": {"1"}, "Content-Type": {"a/b"}, "Digest": {"d"}}})
		return err
	})
	const want = `{"Method":"GET","URL":"/op","Header":{"Digest":["d"],"If-Match":["1"]},"Timeout":100000000000}`
	if got := strings.Replace(string(r.tasks[1].Input), s.URL, "", 1); got != want {
		t.Errorf("input %s, want %s", got, want)
	}
	if tags := r.tasks[1].Tags; len(tags) != 1 || tags["reprise.http.poll"] != "true" || len(r.tasks[0].Tags) != 0 {
		t.Errorf("the request has the tags %v, and the poll %v", r.tasks[0].Tags, tags)
	}
}
