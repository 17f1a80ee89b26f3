// Package bulkrewind tells the command and the console what the rewind of many orchestrations would meet.
package bulkrewind
