// Signup creates the keys that its arguments name with Vault's client, 16 at once, and encrypts each
// name under its key. It prints a line with the name and the ciphertext. Only creations are repeated.
package main

import (
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"sync"
	"time"

	vault "github.com/hashicorp/vault/api"
)

func main() {
	c, err := vault.NewClient(nil)
	if err != nil {
		log.Fatal(err)
	}
	c.SetMaxRetries(0)
	names := make(chan string)
	var group sync.WaitGroup
	for range 16 {
		group.Go(func() {
			for name := range names {
				if err := signUp(c.Logical(), name); err != nil {
					log.Fatal(err)
				}
			}
		})
	}
	for _, name := range os.Args[1:] {
		names <- name
	}
	close(names)
	group.Wait()
}

func signUp(c *vault.Logical, name string) error {
	for {
		_, err := c.Write("transit/keys/"+name, map[string]any{"type": "aes256-gcm96"})
		if err == nil {
			break
		}
		if failure, ok := errors.AsType[*vault.ResponseError](err); !ok || failure.StatusCode != http.StatusServiceUnavailable {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
	sealed, err := c.Write("transit/encrypt/"+name, map[string]any{"plaintext": []byte(name)})
	if err != nil {
		return err
	}
	_, err = fmt.Println(name, sealed.Data["ciphertext"])
	return err
}
