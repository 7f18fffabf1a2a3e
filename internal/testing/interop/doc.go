// Package interop tests this project against other projects' libraries: Tink's, and
// the transit clients of OpenBao, Vault, Tink and gocloud.dev. It is a module of its own, so
// that nobody who uses this project gets theirs.
package interop
