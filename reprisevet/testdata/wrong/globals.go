package wrong

import (
	"encoding/json"
	"sync/atomic"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/reprisevet/testdata/shop"
)

var (
	count, rate, fee, tax, toll int
	seen                        = map[string]bool{}
	config                      struct{ Names []string }
	hits                        int32
	visits                      atomic.Int64
	cart                        shop.Cart
	hook                        func()
)

func writes(o *reprise.Orchestration) {
	count++                      // want `global variable that changes: write to wrong.count; use a local variable`
	seen["a"] = true             // want `write to wrong.seen`
	delete(seen, "a")            // want `write to wrong.seen`
	config.Names = nil           // want `write to wrong.config`
	json.Unmarshal(nil, &config) // want `write to wrong.config`
	shop.Arrange(config.Names)   // want `write to wrong.config`
	visits.Add(1)                // want `write to wrong.visits`
	atomic.AddInt32(&hits, 1)    // want `write to wrong.hits`
	cart.Add("a")                // want `write to wrong.cart`
	(*shop.Cart).Add(&cart, "a") // want `write to wrong.cart`
	shop.Limit = 1               // want `write to shop.Limit`
	shop.SetDiscount(1)          // want `shop.SetDiscount -> write to shop.Discount`
}

func reads(o *reprise.Orchestration) {
	_ = rate          // want `read of wrong.rate, written at globals.go:\d+;`
	_ = fee           // want `read of wrong.fee`
	_ = tax           // want `read of wrong.tax`
	_ = toll          // want `read of wrong.toll`
	_ = shop.Discount // want `read of shop.Discount, written at shop.go`
	_ = shop.Limit    // want `read of shop.Limit, written at globals.go`
}

func init() {
	setRate()
	hook = func() { fee++ }
	hook = setTax
	go setToll()
}

func Reload()  { setRate() }
func setRate() { rate++ }
func setTax()  { tax++ }
func setToll() { toll++ }
