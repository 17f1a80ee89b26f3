package internalapi

import "github.com/reprise-run/reprise/history"

// PromisesOf returns those of an activity that a *reprise.Registry binds.
var PromisesOf func(registry any, activity string) history.Promises
