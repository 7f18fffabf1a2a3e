package rotate_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/rotate"
	"github.com/tae/tae/internal/testing/s3test"
)

func TestRunOnBucketRotatesOnlyItsPrefix(t *testing.T) {
	c, k, object := setup(t)
	s3test.IsolateEnvironment()
	server := s3test.StartFake(t)
	t.Setenv("AWS_ENDPOINT_URL", server.Endpoint)
	server.Set("orders/a", object, nil)
	server.Set("other/b", object, nil)
	c.Rotate("default")
	location := rotate.Bucket("s3://" + s3test.Bucket + "/orders/")

	report, err := rotate.Run(t.Context(), k, location, rotate.Options{CheckOnly: true})
	if !errors.Is(err, rotate.ErrCheckFailed) || report.LeftBehind != 1 {
		t.Errorf("got %+v and %v, want one object left behind", report, err)
	}
	report, err = rotate.Run(t.Context(), k, location, rotate.Options{})
	if err != nil || report.Rotated != 1 || report.Current != 1 {
		t.Fatalf("got %+v and %v, want one object rotated", report, err)
	}
	rotated := server.Objects()["orders/a"].Data
	if info, err := client.Inspect(bytes.NewReader(rotated)); err != nil || info.Epoch != 2 {
		t.Errorf("got %+v and %v, want epoch 2", info, err)
	}
	if plain, err := k.Decrypt(t.Context(), rotated, nil); err != nil || string(plain) != "m" {
		t.Errorf("got %q and %v, want the plaintext", plain, err)
	}
	if !bytes.Equal(server.Objects()["other/b"].Data, object) {
		t.Error("an object outside the prefix has changed")
	}
}
