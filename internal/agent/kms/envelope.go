package kms

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	kmsapi "k8s.io/kms/apis/v2"

	"github.com/tae/tae/client"
)

// These are stored in etcd; docs/spec/kubernetes.md specifies the format.
const (
	associatedData = "tae/v1/kms"
	overflowKey    = "overflow.v1.kms.tae"
)

// The API's limits, in bytes (k8s.io/kms/apis/v2/api.proto).
const (
	maxCiphertext = 1<<10 - 1
	maxOverflow   = 32<<10 - 1 - len(overflowKey)
	maxObject     = maxCiphertext + maxOverflow
)

// keyID names the keyset and epoch of an object.
func keyID(object []byte) (string, error) {
	info, err := client.Inspect(bytes.NewReader(object))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("tae:v1:%s:%d", info.Keyset, info.Epoch), nil
}

// pack fits an object into the API's fields. A tae1 object has a tag for each of
// C(n, t-1) keys, so in large clusters its end goes into an annotation.
func pack(object []byte) (*kmsapi.EncryptResponse, error) {
	if len(object) > maxObject {
		return nil, fmt.Errorf("this keyset's ciphertext has %d bytes, and Kubernetes stores at most %d; use a tae3 keyset or fewer members",
			len(object), maxObject)
	}
	id, err := keyID(object)
	if err != nil {
		return nil, err
	}
	r := &kmsapi.EncryptResponse{KeyId: id, Ciphertext: object}
	if len(object) > maxCiphertext {
		r.Ciphertext, r.Annotations = object[:maxCiphertext], map[string][]byte{overflowKey: object[maxCiphertext:]}
	}
	return r, nil
}

func unpack(r *kmsapi.DecryptRequest) ([]byte, error) {
	object := slices.Concat(r.Ciphertext, r.Annotations[overflowKey])
	id, err := keyID(object)
	if err != nil {
		return nil, err
	}
	// The API server decides by the key ID whether a resource must be rewritten.
	if id != r.KeyId {
		return nil, errors.New("the stored key ID does not match the ciphertext, which belongs to " + id)
	}
	return object, nil
}
