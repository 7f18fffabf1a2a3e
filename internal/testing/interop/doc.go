// Package interop tests this project against other projects' libraries: Tink's, and
// OpenBao's client for transit. It is a module of its own, so that nobody who uses this
// project gets theirs.
package interop
