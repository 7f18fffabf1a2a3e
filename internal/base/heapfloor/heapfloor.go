// Package heapfloor makes garbage collection less frequent in a program with a small live heap.
//
// Such a program collects every few hundred requests, and faults in again the pages that the
// runtime has just released. A higher GOGC would also multiply the memory of large requests,
// whereas a floor adds at most its own size. Only programs set one, never a library.
package heapfloor

import (
	"os"
	"runtime"
)

// Hold counts size bytes as live heap until release is called. They are never accessed, so
// call it early, while the runtime has only fresh pages to give. It does nothing if the
// operator has set GOGC or GOMEMLIMIT.
func Hold(size int) (release func()) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return func() {}
	}
	floor := make([]byte, size)
	return func() { runtime.KeepAlive(floor) }
}
