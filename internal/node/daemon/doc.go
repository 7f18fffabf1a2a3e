// Package daemon runs a node as a process: its directory, libp2p, the administration
// socket, the operations port and reloading. Package setup has the commands that change the
// directory of a stopped node.
package daemon
