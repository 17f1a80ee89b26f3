//go:build level1 || level2

package main

import "github.com/reprise-run/reprise/partition/leader"

func (f *filler) addManaged(string) {}

type jobGate struct{}

func (g *jobGate) tune(*leader.Config) {}
