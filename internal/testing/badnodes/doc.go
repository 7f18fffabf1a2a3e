// Package badnodes tests that one faulty node of four fails no request. It crosses every use of a
// cluster with every kind of fault, and with every false report to the other nodes, on real nodes
// in simulated time.
package badnodes
