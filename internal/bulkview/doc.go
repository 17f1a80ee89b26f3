// Package bulkview advises operators who select orchestrations or unhandled items with a filter, so that the command and the console say
// the same.
package bulkview
