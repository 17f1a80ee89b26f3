// Package samples has the sample orchestrations of the reprise program: hello and wordcount.
package samples
