//go:build level1 || level2 || level3 || level4 || level5 || level6

package main

func (f *filler) addEditions(string) {}
