// Package retirement tests what becomes of old epochs on simulated clusters: joint reshares,
// scheduled destruction, archives and recall.
package retirement
