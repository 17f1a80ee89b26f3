// Package misread corrects the schedules whose cron expression release 0.3 has misread.
package misread
