// Package membership tests changes of shares and members on simulated clusters: refresh, reshare,
// repair, replacement and swap.
package membership
