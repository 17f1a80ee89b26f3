// Package shop has the program "Do not charge twice" of docs/develop/activities.md.
package shop
