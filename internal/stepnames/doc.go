// Package stepnames chooses the steps that the refusal and the preview of a rewind name.
package stepnames
