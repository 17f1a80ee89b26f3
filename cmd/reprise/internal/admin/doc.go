// Package admin has the commands for operators: cluster, hub, backup, restore and recover.
package admin
