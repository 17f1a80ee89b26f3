package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// maxWait limits how long a request waits for the end of an order.
const maxWait = time.Minute

// api is the HTTP API of the service. Any copy can answer any request, because the client
// finds the node that has the order.
type api struct {
	client *client.Client
	// running ends when the service stops, and with it all waiting requests.
	running context.Context
}

func (a api) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /orders", a.place)
	mux.HandleFunc("GET /orders/{id}", a.show)
	mux.HandleFunc("POST /orders/{id}/approve", a.approve)
	return mux
}

// place takes an order. When it answers, the order is on the disks of a majority of the
// copies, and is sure to be processed. A caller that chooses the ID can safely repeat the
// request.
func (a api) place(w http.ResponseWriter, r *http.Request) {
	var order Order
	if !read(w, r, &order) {
		return
	}
	if order.ID == "" {
		order.ID = rand.Text()
	}
	_, err := client.Run(r.Context(), a.client, Fulfil, order,
		client.StartOnce(history.InstanceID(order.ID)))
	if err != nil {
		fail(w, err)
		return
	}
	w.Header().Set("Location", "/orders/"+order.ID)
	answer(w, http.StatusAccepted, view{ID: order.ID})
}

// view is the JSON form of an order.
type view struct {
	ID     string     `json:"id"`
	Status string     `json:"status,omitempty"`
	Stands string     `json:"stands,omitempty"`
	Done   *Fulfilled `json:"done,omitempty"`
	Error  string     `json:"error,omitempty"`
}

// show returns an order. With ?wait=10s it first waits up to 10 seconds for the end of the
// order.
func (a api) show(w http.ResponseWriter, r *http.Request) {
	id := history.InstanceID(r.PathValue("id"))
	if wait := r.FormValue("wait"); wait != "" {
		d, err := time.ParseDuration(wait)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), min(d, maxWait))
		defer cancel()
		defer context.AfterFunc(a.running, cancel)()
		if _, err := a.client.Wait(ctx, id); err != nil && ctx.Err() == nil {
			fail(w, err)
			return
		}
	}
	in, err := a.client.Status(r.Context(), id)
	if err != nil {
		fail(w, err)
		return
	}
	v := view{ID: string(in.ID), Status: in.Status.String()}
	switch {
	case in.Status == history.Completed:
		v.Done, err = reprise.DecodePayload[*Fulfilled](reprise.JSON, "output of the order", in.Output)
	case in.Status.Ended():
		v.Error = a.client.Outcome(in).Error()
	default:
		v.Stands, err = reprise.DecodePayload[string](reprise.JSON, "status of the order", in.CustomStatus)
	}
	if err != nil {
		fail(w, fmt.Errorf("read order %s: %w", in.ID, err))
		return
	}
	answer(w, http.StatusOK, v)
}

// approve approves or refuses a large order. That is possible before the order waits for it.
func (a api) approve(w http.ResponseWriter, r *http.Request) {
	var approval Approval
	if !read(w, r, &approval) {
		return
	}
	if err := client.Raise(r.Context(), a.client, history.InstanceID(r.PathValue("id")), Approved, approval); err != nil {
		fail(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func read(w http.ResponseWriter, r *http.Request, into any) bool {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(into); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return false
	}
	return true
}

func answer(w http.ResponseWriter, status int, what any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(what) // the caller may be gone
}

// fail answers with the HTTP status for an error.
func fail(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	switch {
	case errors.Is(err, client.ErrNotFound):
		status = http.StatusNotFound
	case errors.Is(err, client.ErrEnded): // an approval that comes too late
		status = http.StatusConflict
	case errors.Is(err, client.ErrLimited), errors.Is(err, client.ErrFull), errors.Is(err, reprise.ErrQueueFull):
		status = http.StatusTooManyRequests // the caller can try again
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, client.ErrShed),
		errors.Is(err, client.ErrNoSpace), errors.Is(err, client.ErrPaused), errors.Is(err, client.ErrExpired):
		status = http.StatusServiceUnavailable // here, too
	case errors.Is(err, client.ErrRefused): // last, because most errors above are also ErrRefused
		status = http.StatusBadRequest
	}
	http.Error(w, err.Error(), status)
}
