// Package longwait says what a program is waiting for where a limit would fail work that is only slow.
package longwait

import (
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// patience is the length of a wait that is reported, and the least time between two reports.
const patience = 20 * time.Second

var destination atomic.Pointer[func(what string)]

// ReportTo sets the function that receives this process's reports. Without one there are none.
func ReportTo(report func(text string)) {
	limit := rate.Sometimes{Interval: patience}
	destination.Store(new(func(what string) { limit.Do(func() { report("still waiting for " + what) }) }))
}

// For begins a wait, which is reported once unless done is called in time. It is safe for concurrent use.
func For(what string) (done func()) {
	report := destination.Load()
	if report == nil {
		return func() {}
	}
	timer := time.AfterFunc(patience, func() { (*report)(what) })
	return func() { timer.Stop() }
}
