// Package hubsettings has the table of the settings of a task hub. Partial changes and the flags
// of "reprise hub set" follow from it.
package hubsettings
