// Package volume stores a disk image in a file or on a block device, encrypted sector by
// sector under a key that only a quorum of nodes can unwrap. The [volumes guide] has the steps, and
// the [specification] the format.
//
// # Reading and writing
//
// [Create] makes a volume, and [Open] unlocks it. Reads and writes of the [Volume] then contact no
// node. [Resize] grows a volume that is not open, and [Inspect] describes one without a key.
//
// # Changing keys
//
// [Rewrap] follows a keyset's rotation by rewriting the header. [Rekey] re-encrypts all data.
//
// # Limits
//
// Volumes provide confidentiality, not integrity: a modified sector reads as noise, and an
// old one can be replayed.
//
// The nodes do not see a key that a program holds. So an open [Volume] does not count as a use, and
// does not keep the operators from erasing its epoch or keyset. It then goes on working, but may never
// open again. Only the command "tae-client volume serve" watches for an erasure, and holds it.
//
// [volumes guide]: https://github.com/tae/tae/blob/main/docs/volumes.md
// [specification]: https://github.com/tae/tae/blob/main/docs/spec/volumes.md
package volume
