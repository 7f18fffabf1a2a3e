// Package registers lets a test see what assembly has left in the processor's vector registers.
// It is a package of its own because test files cannot contain assembly.
package registers
