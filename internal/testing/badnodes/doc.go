// Package badnodes tests that one faulty node of four fails no request. It crosses every use of a
// cluster with every kind of fault, on real nodes in simulated time.
package badnodes
