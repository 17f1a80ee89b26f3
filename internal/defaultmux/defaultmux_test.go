package defaultmux

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOtherRoutesStay(t *testing.T) {
	mux := http.NewServeMux()
	add := func(pattern string) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, pattern, r.PathValue("id")) })
	}
	want := func(url, answer string) {
		t.Helper()
		w := httptest.NewRecorder()
		if mux.ServeHTTP(w, httptest.NewRequest("GET", url, nil)); w.Body.String() != answer {
			t.Errorf("%s is served by %q, want %q", url, w.Body, answer)
		}
	}
	for _, pattern := range []string{"/", "/{$}", "GET /debug/vars", "/debug/pprof/", "GET /orders/{id}", "shop.test/cart"} {
		add(pattern)
	}
	for i := range 20 { // a mux keeps many routes in another way than few
		add(fmt.Sprint("/page/", i))
	}
	remove(mux, []string{"GET /debug/vars", "/unknown"})
	want("/debug/vars", "/")
	want("/", "/{$}")
	want("/debug/pprof/heap", "/debug/pprof/")
	want("/orders/7", "GET /orders/{id}7")
	want("http://shop.test/cart", "shop.test/cart")
	want("/page/19", "/page/19")
	add("GET /debug/vars")
	want("/debug/vars", "GET /debug/vars")
}
