package client_test

import "github.com/tae/tae/internal/testing/rotatetest"

// The helpers that the tests of client, rotator and filestore share.
var (
	decryptRing = rotatetest.Decrypt
	encryptRing = rotatetest.EncryptPipe
	headerSize  = rotatetest.HeaderSize
	mustRotate  = rotatetest.MustRotate
	rotateAll   = rotatetest.RotateAll
	sealed      = rotatetest.Encrypt
	seededBytes = rotatetest.SeededBytes
	states      = rotatetest.States
	storeOf     = rotatetest.StoreOf
	tokenFor    = rotatetest.TokenFor
	withMode    = rotatetest.WithMode
	write       = rotatetest.WriteFile
)
