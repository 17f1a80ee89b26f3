package main

import (
	"golang.org/x/tools/go/analysis/singlechecker"

	"github.com/reprise-run/reprise/reprisevet"
)

func main() { singlechecker.Main(reprisevet.Analyzer) }
