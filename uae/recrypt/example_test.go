package recrypt_test

import (
	"fmt"

	"github.com/tae/tae/uae/recrypt"
)

func Example() {
	scheme := recrypt.New()
	oldKey, newKey := scheme.KeyGen(), scheme.KeyGen()
	stored, err := scheme.Encrypt(nil, oldKey, []byte("total: 12"), nil)
	if err != nil {
		panic(err)
	}
	token, err := scheme.ReKeyGen(oldKey, newKey, stored[:scheme.HeaderSize()])
	if err != nil {
		panic(err)
	}
	if stored, err = scheme.ReEncrypt(stored[:0], token, stored); err != nil {
		panic(err)
	}
	message, err := scheme.Decrypt(nil, newKey, stored, nil)
	fmt.Printf("%s, %v\n", message, err)
	// Output: total: 12, <nil>
}
