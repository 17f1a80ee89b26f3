package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/worker"
)

type Order struct {
	Item  string
	Cents int
}

type Receipt struct{ Text string }

// Each name is stored, so do not change it later. The types in brackets are the input and
// the output.
var (
	Place    = reprise.NewOrchestrator[Order, Receipt]("order.place")
	Charge   = reprise.NewActivity[Order, Receipt]("card.charge")
	Approved = reprise.NewEvent[bool]("approved")

	ErrDeclined = reprise.NewError("declined", "the order was not approved")
)

// place is an orchestrator: it decides which steps run. Orders above 1,000.00 need an
// approval within 72 hours.
func place(o *reprise.Orchestration, order Order) (Receipt, error) {
	if order.Cents > 1000_00 {
		approved, err := reprise.WithTimeout(o, 72*time.Hour, Approved.Receive(o))
		if errors.Is(err, reprise.ErrTimeout) {
			return Receipt{}, ErrDeclined
		}
		if err != nil {
			return Receipt{}, err
		}
		if !approved {
			return Receipt{}, ErrDeclined
		}
	}
	return Charge.Call(o, order)
}

// charge is an activity: it may do anything, for example call a bank. After a crash it may
// run again, with the same key. Give the key to the bank, so that it charges the card once.
func charge(ctx context.Context, order Order) (Receipt, error) {
	key := reprise.Attempt(ctx).Key
	return Receipt{fmt.Sprintf("%d cents for a %s, payment %s", order.Cents, order.Item, key)}, nil
}

func register() *reprise.Registry {
	registry := reprise.NewRegistry()
	reprise.Bind(registry, Place, place)
	reprise.Bind(registry, Charge, charge)
	return registry
}

func main() {
	addresses := flag.String("cluster", client.DefaultAddress, "addresses of nodes, with commas; one is enough")
	web := flag.String("web", "127.0.0.1:8081", "address of the web server")
	release := flag.String("release", "", "name of this build; by default a hash of it")
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()

	c, err := client.Dial(strings.Split(*addresses, ","))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	mux := http.NewServeMux()
	mux.HandleFunc("POST /orders/{id}", func(w http.ResponseWriter, r *http.Request) {
		var order Order
		if err := json.NewDecoder(r.Body).Decode(&order); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		// Start the order and wait for its end. StartOnce: if this order has come before,
		// Reprise returns its first result.
		receipt, err := client.Execute(r.Context(), c, Place, order,
			client.StartOnce(reprise.InstanceID(r.PathValue("id"))))
		switch {
		case errors.Is(err, ErrDeclined):
			http.Error(w, err.Error(), http.StatusForbidden)
		case errors.Is(err, client.ErrExists):
			http.Error(w, err.Error(), http.StatusConflict)
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		default:
			fmt.Fprintln(w, receipt.Text)
		}
	})
	go func() {
		log.Print(http.ListenAndServe(*web, mux))
		cancel()
	}()

	if err := worker.Run(ctx, c, register(), worker.WithProgram(*release)); err != nil { // until ctx ends; then it finishes its work
		log.Fatal(err)
	}
}
