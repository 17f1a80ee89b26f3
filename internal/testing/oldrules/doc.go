// Package oldrules lets a test write histories as releases before 0.7 did. Stored runs still have such histories.
package oldrules
