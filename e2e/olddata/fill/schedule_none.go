//go:build level1 || level2 || level3

package main

func (f *filler) addScheduleAndWorker(string) {}
