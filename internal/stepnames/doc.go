// Package stepnames lists steps by name in the refusal and the preview of a rewind.
package stepnames
