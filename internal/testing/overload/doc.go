// Package overload tests real clients and nodes past their capacity. The clock is virtual, each node
// has one modelled core, and calls arrive at seeded times, whether or not earlier ones have returned.
package overload
