//go:build transparent

package bls

import bls12381 "github.com/consensys/gnark-crypto/ecc/bls12-381"

// hashUncleared is for the simulations' groups, which have neither a field nor a cofactor.
func hashUncleared(messages [][]byte, dst string) (hashes []bls12381.G1Affine, err error) {
	hashes = make([]bls12381.G1Affine, len(messages))
	for i, message := range messages {
		if hashes[i], err = bls12381.HashToG1(message, []byte(dst)); err != nil {
			return nil, err
		}
	}
	return hashes, nil
}
