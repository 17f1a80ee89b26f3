// Package bulkrewind says what the rewind of many orchestrations would meet.
package bulkrewind
