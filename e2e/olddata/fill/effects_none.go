//go:build level1 || level2 || level3 || level4 || level5

package main

func (f *filler) addEffects(string) {}
