package protocol

import (
	"github.com/tae/tae/internal/crypto/labelhash"
)

const (
	labelLeaf  = "tae/v1/leaf"
	labelNode  = "tae/v1/node"
	labelBatch = "tae/v1/tae3-batch"
)

// The identities of one TAE3 encrypt request form a hash tree of the shape of RFC 6962.
// One signature on its root covers all items of the request.

func merkleLeaf(mode Mode, x *Identity) [32]byte {
	var buf [64]byte
	return hashInput(buf[:], labelLeaf, []byte{byte(mode)}, x[:])
}

func merkleNode(l, r *[32]byte) [32]byte {
	var buf [96]byte
	return hashInput(buf[:], labelNode, l[:], r[:])
}

// leftLeaves returns the number of leaves of the left subtree of a tree with n leaves, n
// >= 2: the largest power of two below n.
func leftLeaves(n int) int {
	k := 1
	for 2*k < n {
		k *= 2
	}
	return k
}

// merklePathLen returns the length of the path of leaf index in a tree of n leaves. Since
// index and n determine it, a proof has only one encoding.
func merklePathLen(index, n int) (length int) {
	for n > 1 {
		k := leftLeaves(n)
		if index < k {
			n = k
		} else {
			index, n = index-k, n-k
		}
		length++
	}
	return length
}

// merkleTree computes the root, and the path of every leaf, from the leaf upwards.
func merkleTree(leaves [][32]byte) (root [32]byte, paths [][][32]byte) {
	if len(leaves) == 1 {
		return leaves[0], [][][32]byte{nil}
	}
	k := leftLeaves(len(leaves))
	l, left := merkleTree(leaves[:k])
	r, right := merkleTree(leaves[k:])
	for i := range left {
		left[i] = append(left[i], r)
	}
	for i := range right {
		right[i] = append(right[i], l)
	}
	return merkleNode(&l, &r), append(left, right...)
}

// merkleRoot computes the root from a leaf and its path, which must have the right
// length.
func merkleRoot(leaf [32]byte, index, n int, path []byte) [32]byte {
	if n == 1 {
		return leaf
	}
	last := [32]byte(path[len(path)-32:])
	rest := path[:len(path)-32]
	k := leftLeaves(n)
	if index < k {
		l := merkleRoot(leaf, index, k, rest)
		return merkleNode(&l, &last)
	}
	r := merkleRoot(leaf, index-k, n-k, rest)
	return merkleNode(&last, &r)
}

// batchMessage returns what the nodes sign for a request. It does not contain the
// generation of the shares: a refresh must not invalidate objects.
func batchMessage(keyset KeysetID, suite Suite, epoch uint16, count int, root *[32]byte) []byte {
	m := labelhash.New(labelBatch).Fixed(keyset[:]).Byte(byte(suite)).Uint16(epoch).Uint16(uint16(count)).Fixed(root[:]).Sum()
	return m[:]
}
