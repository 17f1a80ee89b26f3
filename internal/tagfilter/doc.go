// Package tagfilter reads the conditions on tags that people type, and tests tags against them.
package tagfilter
