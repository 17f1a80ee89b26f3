package codecs

import (
	"database/sql"
	"encoding/json"
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"testing"
	"time"
)

type boxed[T any] struct{ Value T }

// Nodes store the hashes, so a new release of Go must not change them. These are from Go 1.26.
func TestShapeOfStandardTypesStays(t *testing.T) {
	type state struct {
		Raw    boxed[json.RawMessage]
		Number json.Number
		Time   time.Time
		Big    *big.Int
		URL    url.URL
		Addr   netip.Addr
		Null   sql.NullString
	}
	want := Shape{Hash: 0x92c41126b21dc65e, Layout: 0xfcd6ee199a9003ae, Decodes: true}
	if got := ShapeOf(reflect.TypeFor[state]()); got != want {
		t.Errorf("got %#v, want %#v", got, want)
	}
}
