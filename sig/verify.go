//go:build !transparent

package sig

func verify(key, message, signature []byte) bool { return verifyAnew(key, message, signature) }
